# A Debian host as an operator has it before PhxSQL: systemd, MySQL and SSH, and no Node.js. One of the containers
# stands for the administrator's machine, which needs Ansible.
ARG BASE=debian:sid-slim
FROM ${BASE}

ARG APT_MIRROR=
RUN set -eu; \
    if [ -n "$APT_MIRROR" ]; then \
      rm -f /etc/apt/sources.list.d/*; echo "deb $APT_MIRROR sid main" > /etc/apt/sources.list; \
    fi; \
    # A slim image leaves out manual pages and what man needs.
    rm -f /etc/dpkg/dpkg.cfg.d/docker*; \
    apt-get -o Acquire::Check-Valid-Until=false -o Acquire::Languages=none update; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      systemd dbus mysql-server-core mysql-client-core openssh-server python3-apt ansible-core \
      man-db bash-completion logrotate rpm; \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/*; \
    # An image may forbid packages to start services, which a real host does not.
    rm -f /usr/sbin/policy-rc.d; \
    # These units would change the kernel, which the containers share with the machine.
    systemctl mask systemd-sysctl.service systemd-modules-load.service systemd-binfmt.service \
      proc-sys-fs-binfmt_misc.automount sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount \
      getty.target apt-daily.timer apt-daily-upgrade.timer fstrim.timer

STOPSIGNAL SIGRTMIN+3
