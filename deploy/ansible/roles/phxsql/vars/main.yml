phxsql_config: /etc/phxsql/node.toml
phxsql_package_copy: /var/cache/phxsql-package/phxsql{{ phxsql_package | splitext | last }}
phxsql_package_path: "{{ [lookup('ansible.builtin.env', 'PWD'), phxsql_package] | path_join }}"
phxsql_files_path: "{{ [lookup('ansible.builtin.env', 'PWD'), phxsql_files] | path_join }}"
phxsql_nodes: "{{ (lookup('ansible.builtin.file', phxsql_files_path ~ '/cluster.json') | from_json).nodes }}"
phxsql_node_files: "{{ phxsql_files_path }}/node-{{ phxsql_node }}"
