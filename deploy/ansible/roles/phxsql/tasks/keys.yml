# A running node loads new certificates without a restart.
- name: Create /etc/phxsql
  ansible.builtin.file:
    path: /etc/phxsql
    state: directory
    owner: phxsql
    group: phxsql
    mode: "0700"

- name: Read the checksums of the host's files
  ansible.builtin.find:
    paths: /etc/phxsql
    get_checksum: true
  register: phxsql_found

# The certificates of another cluster would cut all nodes off at once, and another secret needs a rotation in steps.
- name: Check that the files belong to this host's cluster
  ansible.builtin.assert:
    that: >-
      phxsql_found.files | selectattr('path', '==', '/etc/phxsql/secret')
      | rejectattr('checksum', '==', phxsql_secret | hash('sha1')) | list | length == 0
    fail_msg: >-
      This host has another secret than {{ phxsql_node_files }}. Either these files belong to another cluster, or the
      secret was rotated. In that case, run `phxsql init --hosts` again to bring the files up to date.
    quiet: true
  vars:
    phxsql_secret: "{{ lookup('ansible.builtin.file', phxsql_node_files ~ '/secret', rstrip=false) }}"

- name: Copy the node's files
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/phxsql/
    owner: phxsql
    group: phxsql
    mode: "0600"
    # `phxsql account admin set` changes this file on a host, and it may then be the only record of the password.
    force: "{{ item | basename != 'root.password' }}"
  diff: false
  loop: "{{ query('ansible.builtin.fileglob', phxsql_node_files ~ '/*') | reject('search', '/node[.]toml$') | sort }}"
  loop_control:
    label: "{{ item | basename }}"
  # This saves two round trips for each file that is already right.
  when: >-
    phxsql_found.files | selectattr('path', '==', '/etc/phxsql/' ~ item | basename)
    | selectattr('pw_name', '==', 'phxsql') | selectattr('mode', '==', '0600')
    | selectattr('checksum', '==', lookup('ansible.builtin.file', item, rstrip=false) | hash('sha1')) | list | length == 0
