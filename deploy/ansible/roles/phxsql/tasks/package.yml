- name: Install the package
  ansible.builtin.apt:
    deb: "{{ phxsql_package_copy }}"
