# Installs or upgrades PhxSQL on all hosts of the inventory. roles/phxsql/defaults/main.yml describes the variables.
- name: Run a PhxSQL cluster
  hosts: all
  become: true
  gather_facts: false
  vars:
    ansible_pipelining: true
  roles: [phxsql]
