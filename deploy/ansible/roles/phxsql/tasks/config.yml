- name: Copy node.toml
  ansible.builtin.copy:
    src: "{{ phxsql_node_files }}/node.toml"
    dest: "{{ phxsql_config }}"
    owner: phxsql
    group: phxsql
    mode: "0600"
    backup: true
    # The file names its neighbours by relative paths, so it is checked beside them.
    validate: >-
      sh -c 'trap "rm -f /etc/phxsql/next.toml" EXIT;
      install -m 0600 %s /etc/phxsql/next.toml && phxsql config check --config /etc/phxsql/next.toml'
