name: Bug report
description: Report something that PhxSQL does wrongly.
body:
  - type: markdown
    attributes:
      value: >
        This issue will be public. The output and the archive below can contain addresses, paths, and the names of
        accounts and tables, so read them before you post them. Never attach passwords, keys or the cluster's secret.
        Report a vulnerability privately, as the policy on the Security tab describes.
  - type: textarea
    id: problem
    attributes:
      label: What happened
      description: Say what you did, what you expected, and what happened instead. Give the time and the exact error.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Versions and installation
      description: Give the output of `phxsql --version`, the version of MySQL, the number of nodes, and how you installed them. For a problem of a client, also name its driver and the port.
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: The archive of phxsql report
      description: Run `phxsql report`, and drag its archive into this field. Version 0.3.0 and earlier lack that command.
  - type: textarea
    id: doctor
    attributes:
      label: The output of phxsql doctor
      description: Run `phxsql doctor` on the host that has the problem.
      render: text
  - type: textarea
    id: status
    attributes:
      label: The output of phxsql status --json
      description: If you can, run `phxsql status --json` while the problem lasts.
      render: json
  - type: textarea
    id: events
    attributes:
      label: The output of phxsql events
      description: Run `phxsql events --since 12h`, or go further back if the problem began earlier.
      render: text
