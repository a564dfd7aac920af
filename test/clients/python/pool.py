"""Serves the requests of application.ts with the pools of SQLAlchemy, over PyMySQL."""

import functools
import os
import sys
import threading
import time

import sqlalchemy

INSERT, UPDATE, SELECT = (os.environ[name].replace("?", "%s") for name in ("INSERT", "UPDATE", "SELECT"))


@functools.cache
def engine_for(port: str, user: str) -> sqlalchemy.Engine:
    env = os.environ
    url = sqlalchemy.URL.create("mysql+pymysql", user, env["DB_PASSWORD"], "127.0.0.1", int(port), env["DB_NAME"])
    tls = {"ssl": {"check_hostname": False}} if user == "tls" else {"ssl_disabled": True}
    # Without pool_pre_ping, every connection that the proxy closes fails a request.
    return sqlalchemy.create_engine(url, pool_size=2, max_overflow=0, connect_args=tls)


def serve(engine: sqlalchemy.Engine, request: str, action: str) -> None:
    stage = "connect"
    try:
        with engine.connect() as connection:
            stage = "first"
            if action == "read":
                reply = f"ok {len(connection.exec_driver_sql(SELECT, (request,)).all())}"
            else:
                # Autocommit is off, so the INSERT is the transaction's first statement.
                connection.exec_driver_sql(INSERT, (request,))
                stage = "later"
                time.sleep(0.05)
                connection.exec_driver_sql(UPDATE, (request,))
                stage = "commit"
                connection.commit()
                reply = "ok"
            stage = "release"
    except Exception as error:
        reply = f"{stage} {error!r}"
    os.write(sys.stdout.fileno(), f"{request} {reply}\n".encode())


for line in sys.stdin:
    request, action, port, user = line.split()
    threading.Thread(target=serve, args=(engine_for(port, user), request, action)).start()
