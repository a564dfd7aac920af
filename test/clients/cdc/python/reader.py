"""Prints each row that is inserted into shop.orders from now on, with python-mysql-replication."""

import json
import os
import sys
import time

import pymysql
from pymysqlreplication import BinLogStreamReader
from pymysqlreplication.event import XidEvent
from pymysqlreplication.row_event import WriteRowsEvent

source = {
    "host": "127.0.0.1",
    "port": int(os.environ["DB_PORT"]),
    "user": os.environ["DB_USER"],
    "password": os.environ["DB_PASSWORD"],
}
position = {}

while True:
    stream = BinLogStreamReader(source, server_id=102, blocking=True, resume_stream=True, **position)
    try:
        for event in stream:
            if isinstance(event, XidEvent):
                position = {"log_file": stream.log_file, "log_pos": stream.log_pos}
            elif isinstance(event, WriteRowsEvent) and (event.schema, event.table) == ("shop", "orders"):
                for row in event.rows:
                    w, n, _ = row["values"].values()
                    print(json.dumps({"w": w, "n": n}), flush=True)
    except pymysql.OperationalError as error:
        print(error, file=sys.stderr)
    time.sleep(0.2)
