"""Answers the requests of driver.ts with SQLAlchemy, over the driver that the first argument names."""

import functools
import importlib.metadata
import os
import sys

import sqlalchemy
from sqlalchemy import orm

DIALECT = sys.argv[1]
transactions: dict[str, sqlalchemy.Connection] = {}


class Base(orm.DeclarativeBase):
    pass


class Note(Base):
    __tablename__ = "notes"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    text: orm.Mapped[str] = orm.mapped_column(sqlalchemy.String(100))


@functools.cache
def engine_for(port: str) -> sqlalchemy.Engine:
    env = os.environ
    url = sqlalchemy.URL.create(
        f"mysql+{DIALECT}", env["DB_USER"], env["DB_PASSWORD"], "127.0.0.1", int(port), env["DB_NAME"]
    )
    options = {"ssl": {"check_hostname": False}} if DIALECT == "pymysql" else {}
    return sqlalchemy.create_engine(
        url, pool_size=1, max_overflow=0, pool_pre_ping=True, connect_args={"charset": "utf8mb4", **options}
    )


def use_orm(engine: sqlalchemy.Engine, text: str) -> list[object]:
    """Creates a table, inserts and changes an object, and reads it back through the reflected table."""
    Base.metadata.drop_all(engine)
    Base.metadata.create_all(engine)
    with orm.Session(engine) as session:
        note = Note(text="draft")
        session.add(note)
        session.commit()
        note.text = text
        session.commit()
    reflected = sqlalchemy.Table("notes", sqlalchemy.MetaData(), autoload_with=engine)
    with engine.connect() as connection:
        return rows(connection.execute(reflected.select()))


def rows(result: sqlalchemy.CursorResult) -> list[object]:
    return ["rows", *("|".join("NULL" if cell is None else str(cell) for cell in row) for row in result)]


def run(connection: sqlalchemy.Connection, sql: str, *parameters: str) -> list[object]:
    # Neither driver can prepare a statement on the server.
    result = connection.exec_driver_sql(sql.replace("?", "%s"), parameters)
    return rows(result) if result.returns_rows else ["ok", result.rowcount, result.lastrowid]


def answer(port: str, action: str, *arguments: str) -> list[object]:
    engine = engine_for(port)
    if action == "version":
        names = ["PyMySQL" if DIALECT == "pymysql" else "mysqlclient", "SQLAlchemy"]
        return ["rows", ", ".join(f"{name} {importlib.metadata.version(name)}" for name in names)]
    if action == "orm":
        return use_orm(engine, *arguments)
    if action == "begin":
        transactions[port] = engine.connect()
    elif action in ("commit", "rollback"):
        with transactions.pop(port) as connection:
            getattr(connection, action)()
    elif port in transactions:
        return run(transactions[port], *arguments)
    else:
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            return run(connection, *arguments)
    return ["ok", 0, 0]


sys.stdin.reconfigure(encoding="utf-8")
sys.stdout.reconfigure(encoding="utf-8")
for line in sys.stdin:
    try:
        reply = answer(*line.rstrip("\n").split("\t"))
    except sqlalchemy.exc.DBAPIError as error:
        reply = ["error", *error.orig.args]
    print(*reply, sep="\t", flush=True)
