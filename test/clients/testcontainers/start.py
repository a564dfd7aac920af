"""Starts the image with testcontainers' MySQL module, and prints the result of a query."""
import sys

import sqlalchemy
from testcontainers.community.mysql import MySqlContainer

with MySqlContainer(sys.argv[1], dialect="pymysql") as mysql:
    with sqlalchemy.create_engine(mysql.get_connection_url()).connect() as connection:
        print(connection.execute(sqlalchemy.text("SELECT 6 * 7")).scalar())
