"""Answers the queries of driver.ts with Django or Connector/Python, on one connection."""

import functools
import os
import sys


@functools.cache
def connection_to(port: str):
    user, password, name = (os.environ[f"DB_{each}"] for each in ("USER", "PASSWORD", "NAME"))
    if sys.argv[1] == "connector":
        import mysql.connector

        # Its default is autocommit off, which keeps reads on the master.
        return mysql.connector.connect(
            host="127.0.0.1", port=int(port), user=user, password=password, database=name, autocommit=True
        )
    from django.conf import settings
    from django.db import connection

    login = {"HOST": "127.0.0.1", "PORT": port, "USER": user, "PASSWORD": password, "NAME": name}
    settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.mysql", **login}})
    return connection


for line in sys.stdin:
    port, _, sql = line.rstrip("\n").split("\t")
    with connection_to(port).cursor() as cursor:
        cursor.execute(sql)
        rows = cursor.fetchall() if cursor.description else []
    print("rows", *(row[0] for row in rows), sep="\t", flush=True)
