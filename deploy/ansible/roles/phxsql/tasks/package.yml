# The packages bring the rules for AppArmor and SELinux.
- name: Install the .deb
  ansible.builtin.apt:
    deb: "{{ phxsql_package_copy }}"
  when: phxsql_package_copy.endswith('.deb')

- name: Install the .rpm
  ansible.builtin.dnf:
    name: "{{ phxsql_package_copy }}"
    # `npm run package` does not sign it.
    disable_gpg_check: true
  when: phxsql_package_copy.endswith('.rpm')
