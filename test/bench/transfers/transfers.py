"""The clients of main.ts with PyMySQL."""

import itertools
import os
import random
import sys
import threading
import time

import pymysql


def now() -> int:
    return int(time.time() * 1000)


def transfer(connection: pymysql.Connection, name: str, source: int, target: int) -> None:
    # Autocommit is off, so the first statement begins the transaction.
    with connection.cursor() as cursor:
        cursor.execute("UPDATE accounts SET balance = balance - 1 WHERE id = %s", (source,))
        time.sleep(int(os.environ["PAUSE_MS"]) / 1000)
        cursor.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", (target,))
        cursor.execute("INSERT INTO transfers (name, source, target) VALUES (%s, %s, %s)", (name, source, target))
    connection.commit()


def run(client: str, address: str) -> None:
    host, port = address.split(":")
    login = {"host": host, "port": int(port), "user": "app", "password": os.environ["DB_PASSWORD"], "database": "bank"}
    connection = None
    for number in itertools.count(1):
        name, began, retries, outcome = f"{client}-{number}", now(), 0, None
        accounts = random.randrange(500), random.randrange(500, 1000)
        while outcome is None:
            try:
                connection = connection or pymysql.connect(**login, ssl={"check_hostname": False})
                transfer(connection, name, *accounts)
                outcome = "ok"
            except pymysql.Error as error:
                if error.args[0] == 1213:
                    retries += 1
                else:
                    outcome, connection = repr(error), None
                    time.sleep(0.2)
        os.write(sys.stdout.fileno(), f"{name} {began} {now()} {retries} {outcome}\n".encode())


for argument in sys.argv[1:]:
    threading.Thread(target=run, args=argument.split("@")).start()
