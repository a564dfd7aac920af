name: Run .ci/run
description: Runs stages of .ci/run as root on Debian, which GitHub does not offer as a runner.
inputs:
  stages:
    description: The arguments of .ci/run. Without any, it runs the usual stages.
    default: ''
  mysql:
    description: A version of MySQL from conda-forge, to test instead of the default one.
    default: ''
runs:
  using: composite
  steps:
    # The runner has a MySQL of its own, which does not run. Its AppArmor profile attaches by path, so it would also
    # confine /usr/sbin/mysqld in the privileged container below, and in the containers that the tests start there.
    - shell: bash
      run: |
        if sudo grep -qs '^/usr/sbin/mysqld ' /sys/kernel/security/apparmor/profiles; then
          sudo apparmor_parser --remove /etc/apparmor.d/usr.sbin.mysqld
        fi
    # The tests create network namespaces and start their own Docker daemon, so the container is privileged.
    # A job's `container` would get the runner's daemon, whose published ports the tests could not reach on loopback.
    - shell: bash
      env:
        STAGES: ${{ inputs.stages }}
        MYSQL: ${{ inputs.mysql }}
      run: |
        read -ra stages <<< "$STAGES"
        docker build --tag phxsql-ci --build-arg "MYSQL=$MYSQL" "$GITHUB_ACTION_PATH"
        docker run --rm --init --privileged --cgroupns=host --shm-size=2g --env CI --env RELEASE_TAG \
          --volume /var/lib/docker --volume "$GITHUB_WORKSPACE:/checkout" --workdir /checkout \
          phxsql-ci .ci/run "${stages[@]}"
