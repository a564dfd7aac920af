- name: Configure the node
  ansible.builtin.import_tasks: config.yml

- name: Start the node
  ansible.builtin.systemd:
    name: phxsql@node
    state: started

# A node with [join] that is no member yet serves only after `phxsql member add`, which is the operator's decision.
- name: Wait until the node serves
  ansible.builtin.command: phxsql status --json --timeout 15 --config {{ phxsql_config }}
  register: phxsql_started
  changed_when: false
  until: >-
    phxsql_started.rc == 0 and
    (phxsql_started.stdout | from_json).nodes | selectattr('id', '==', phxsql_node | int) | selectattr('serving') | list | length > 0
  retries: "{{ phxsql_timeout | int // 3 }}"
  delay: 2
  when: lookup('ansible.builtin.file', phxsql_node_files ~ '/node.toml') is not search('(?m)^.join.$')
