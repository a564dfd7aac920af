# Describes the .deb and the .rpm for nfpm. deploy/package.ts prepares the files and sets the variables.
#
# The package owns neither /etc/phxsql nor /var/lib/phxsql, so no package manager ever changes or deletes them.
name: phxsql
arch: ${ARCH}
version: ${VERSION}
release: ${RELEASE}
section: database
priority: optional
maintainer: The PhxSQL maintainers
license: Apache-2.0
description: |-
  High availability for unmodified MySQL
  PhxSQL replicates MySQL's binlog with Paxos, so a failover loses no
  acknowledged commit. This package contains its own Node.js. A host also
  needs mysqld, version 8.0.26 or later.

contents:
  - { src: app, dst: /usr/lib/phxsql, type: tree }
  - { src: doc, dst: /usr/share/doc/phxsql, type: tree }
  - { src: app/LICENSE, dst: /usr/share/doc/phxsql/copyright }
  - { src: ../lib/phxsql/bin/phxsql, dst: /usr/bin/phxsql, type: symlink }
  - { src: phxsql@.service, dst: /usr/lib/systemd/system/phxsql@.service }
  - { src: package/logrotate, dst: /etc/logrotate.d/phxsql, type: config|noreplace, file_info: { mode: 0644 } }
  - { dst: /usr/share/phxsql, type: dir, file_info: { mode: 0755 } }
  - { src: package/apparmor.rules, dst: /usr/share/phxsql/apparmor.rules, packager: deb, file_info: { mode: 0644 } }
  - { src: package/phxsql.cil, dst: /usr/share/phxsql/phxsql.cil, packager: rpm, file_info: { mode: 0644 } }
  - { src: share/bash-completion/completions/phxsql, dst: /usr/share/bash-completion/completions/phxsql }
  - { src: share/fish/vendor_completions.d/phxsql.fish, dst: /usr/share/fish/vendor_completions.d/phxsql.fish }
  - { src: share/man/man1/phxsql.1.gz, dst: /usr/share/man/man1/phxsql.1.gz }

scripts:
  postinstall: package/postinstall.sh
  preremove: package/preremove.sh
  postremove: package/postremove.sh

# MySQL is no dependency, because it has many package names and may come from a tarball. The packages that are
# recommended contain mysqld without a service.
overrides:
  deb:
    depends: [libc6 (>= 2.28), passwd, util-linux]
    recommends:
      - mysql-server-core | mysql-server-core-8.0 | mysql-community-server-core
      - mysql-client-core | mysql-client-core-8.0 | mysql-community-client-core
      - logrotate
  rpm:
    depends: [glibc >= 2.28, shadow-utils, util-linux]
