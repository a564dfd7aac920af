- name: Update one running node
  when: inventory_hostname == phxsql_turn
  any_errors_fatal: true
  block:
    - name: Upgrade the package
      ansible.builtin.import_tasks: package.yml

    - name: Configure the node
      ansible.builtin.import_tasks: config.yml

    # `config apply` keeps the unit's process, so node.toml is compared with the copy that the node last applied.
    - name: Read the node's settings
      ansible.builtin.command: phxsql config show --json --config {{ phxsql_config }}
      register: phxsql_shown
      changed_when: false

    # Unlike a handler, this also finds what an interrupted run has left to do. The systemd of RHEL 8 lacks
    # --timestamp, and gives whole seconds.
    - name: Find the files that have changed since the node started
      ansible.builtin.shell: >-
        find /usr/lib/phxsql/package.json
        -newerct "$(systemctl show --value --property ExecMainStartTimestamp --timestamp us+utc phxsql@node ||
        TZ=UTC systemctl show --value --property ExecMainStartTimestamp phxsql@node)" &&
        { cmp -s {{ phxsql_config }} {{ phxsql_applied | quote }} || echo {{ phxsql_config }}; }
      vars:
        phxsql_data_dir: "{{ ((phxsql_shown.stdout | from_json)[0].settings | selectattr('name', '==', 'data_dir') | first).value }}"
        phxsql_applied: "{{ [phxsql_config | dirname, phxsql_data_dir, 'run/started.toml'] | path_join }}"
      register: phxsql_newer
      changed_when: false

    # The command refuses if the other nodes cannot do without this one. A master switches over first.
    - name: Restart the node, and wait until it is healthy
      ansible.builtin.command: phxsql config apply --timeout {{ phxsql_timeout }} --config {{ phxsql_config }}
      when: phxsql_newer.stdout != ''
      changed_when: true
