# Uses Ansible's MySQL modules as a playbook for a single server would.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/ansible.mysql.all:
      login_host: 127.0.0.1
      login_port: "{{ lookup('env', 'DB_PORT') }}"
      login_user: root
      login_password: "{{ lookup('env', 'DB_PASSWORD') }}"
      config_file: ""
  tasks:
    - ansible.mysql.mysql_db: { name: managed }
    - ansible.mysql.mysql_user: { name: deployer, host: "%", plugin: caching_sha2_password, plugin_auth_string: secret, priv: "*.*:ALL,GRANT" }
    - ansible.mysql.mysql_role: { name: readers, priv: "managed.*:SELECT" }
    - ansible.mysql.mysql_variables: { variable: log_bin_trust_function_creators, value: 1 }
    - ansible.mysql.mysql_variables: { variable: max_connections, value: 500 }
      register: changed
      failed_when: "'phxsql config set mysqld.max_connections=500' not in changed.msg"
    - ansible.mysql.mysql_query: { query: CREATE TABLE managed.t (a INT PRIMARY KEY) }
    - ansible.mysql.mysql_info: { exclude_fields: db_size }
      register: info
      failed_when: "'managed' not in info.databases | default([])"
