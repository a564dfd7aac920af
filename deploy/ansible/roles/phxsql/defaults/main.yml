# These two paths are on the machine that runs Ansible. A relative one begins in the current directory.
# The .deb or the .rpm that `npm run package` has built.
phxsql_package: ""
# The directory that `phxsql init --hosts` has written.
phxsql_files: prod

# The name that this host has in `phxsql init --hosts`.
phxsql_host: "{{ inventory_hostname }}"
# How many seconds a node may take to be healthy after its start.
phxsql_timeout: 300
