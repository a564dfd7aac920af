apiVersion: v2
name: phxsql
description: A MySQL high-availability cluster that loses no acknowledged commit and needs no operator
type: application
version: 0.5.0
appVersion: 0.5.0
# The container that copies the keys is a sidecar, which older versions lack.
kubeVersion: ">=1.29.0-0"
keywords: [mysql, database, high-availability]
