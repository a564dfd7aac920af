# Hosts whose node does not run are set up side by side. Running nodes are changed one at a time, with the master last.
# The first failure on any host ends the run.
- name: Install or upgrade PhxSQL
  any_errors_fatal: true
  block:
    - name: Check the paths
      ansible.builtin.assert:
        that:
          - phxsql_package_path is match('.*[.](deb|rpm)$') and phxsql_package_path is file
          - (phxsql_files_path ~ '/cluster.json') is file
        fail_msg: Set phxsql_package to the .deb or the .rpm, and phxsql_files to the directory of `phxsql init --hosts`.
        quiet: true

    - name: Check that the files include this host
      ansible.builtin.assert:
        that: phxsql_host in phxsql_nodes | map(attribute='host')
        fail_msg: "{{ phxsql_files }} has no node on {{ phxsql_host }}. Add it with `phxsql init --hosts`, or set phxsql_host."
        quiet: true

    - name: Ask systemd about the node
      ansible.builtin.systemd:
        name: phxsql@node
      register: phxsql_unit

    - name: Check that no copied unit hides that of the package
      ansible.builtin.assert:
        that: phxsql_unit.status.FragmentPath | default('') is not match('/etc/')
        fail_msg: This host was not installed from a package. docs/UPGRADE.md says how to change to it.
        quiet: true

    - name: Note the node's id and whether it runs
      ansible.builtin.set_fact:
        phxsql_node: "{{ (phxsql_nodes | selectattr('host', '==', phxsql_host) | first).id }}"
        phxsql_runs: "{{ phxsql_unit.status.ActiveState | default('') == 'active' }}"

    - name: Create a directory for the package
      ansible.builtin.file:
        path: "{{ phxsql_package_copy | dirname }}"
        state: directory
        mode: "0755"

    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ phxsql_package_path }}"
        dest: "{{ phxsql_package_copy }}"
        mode: "0644"

    - name: Install the package where no node runs
      ansible.builtin.import_tasks: package.yml
      when: not phxsql_runs

    - name: Copy the secrets and certificates
      ansible.builtin.import_tasks: keys.yml

    - name: Start the nodes that do not run
      ansible.builtin.import_tasks: start.yml
      when: not phxsql_runs

    - name: Start the node at boot
      ansible.builtin.systemd:
        name: phxsql@node
        enabled: true

    - name: Find the master
      ansible.builtin.command: phxsql status --json --timeout 15 --config {{ phxsql_config }}
      register: phxsql_status
      changed_when: false
      failed_when: phxsql_status.stdout == ''
      when: phxsql_runs

    - name: Give the master the last turn
      ansible.builtin.set_fact:
        phxsql_is_master: "{{ phxsql_runs and (phxsql_status.stdout | from_json).master == phxsql_node | int }}"

    # Every host includes every turn, and skips those of the others. That makes them wait for each other.
    - name: Update the running nodes in turn
      ansible.builtin.include_tasks: turn.yml
      loop: >-
        {{ ansible_play_batch | map('extract', hostvars) | selectattr('phxsql_runs')
           | sort(attribute='phxsql_is_master') | map(attribute='inventory_hostname') | list }}
      loop_control:
        loop_var: phxsql_turn
