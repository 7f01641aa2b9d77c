"""Runs the writes that README.md and docs/src/fencing.md show, in the databases they are for.

Each is tried by a holder, twice by the next one, and again by the first, which has to be refused.
"""

import json
import pathlib
import re
import sys

import boto3
import moto
import psycopg
import pymysql
from databases import mysql, postgresql

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
ATTEMPTS = [(33, True), (34, True), (34, True), (33, False)]  # Token, and whether it may write.
# What the page's statements find, for a stock of 5 items.
TABLES = """
    CREATE TABLE seats (id int, owner text, buyer text, fence bigint NOT NULL DEFAULT 0);
    INSERT INTO seats (id) VALUES (5), (17);
    CREATE TABLE stock (id int, amount int);
    INSERT INTO stock VALUES (5, 5);
    CREATE TABLE orders (id int, state text);
    INSERT INTO orders VALUES (1234, 'new');
    CREATE TABLE ledger (order_id int, amount int)
"""
# Done once, before the first holder comes.
PREPARATIONS = ("ALTER TABLE", "CREATE TABLE", "INSERT IGNORE")


def blocks(page, heading):
    """Return the code blocks below a heading."""
    text = (REPOSITORY / page).read_text()
    section = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```\w+\n(.*?)^```$", section, re.DOTALL | re.MULTILINE)


def check(write, shown):
    """Let both holders try a write, which tells whether it was allowed."""
    for token, is_allowed in ATTEMPTS:
        if write(token) != is_allowed:
            sys.exit(
                f"under token {token} this must be {'done' if is_allowed else 'refused'}:\n{shown}"
            )


def check_sql(execute, sql):
    """Run one block of statements for each attempt. `execute` takes SQL and named values."""
    text = re.sub(r"\$(\w+)", r"%(\1)s", re.sub("--.*", "", sql)).replace("?", "%(token)s")
    statements = [statement.strip() for statement in text.split(";") if statement.strip()]
    for statement in statements:
        if statement.startswith(PREPARATIONS):
            execute(statement, None)
    writes = [statement for statement in statements if not statement.startswith(PREPARATIONS)]

    def write(token):
        for statement in writes:
            cursor = execute(statement, {"token": token, "owner": "Ada"})
            if statement.endswith("FOR UPDATE"):
                is_late = cursor.fetchone()[0] > token
            else:
                is_late = statement.startswith(("INSERT", "UPDATE")) and cursor.rowcount == 0
            if is_late:
                execute("ROLLBACK", None)
                return False
        return True

    check(write, sql)


def check_postgresql():
    with postgresql() as url, psycopg.connect(url, autocommit=True) as connection:
        connection.execute(TABLES)
        for sql in (
            blocks("README.md", "Use it in your language")[-1],
            *blocks("docs/src/fencing.md", "Read, decide, write"),
            *blocks("docs/src/fencing.md", "PostgreSQL"),
        ):
            check_sql(connection.execute, sql)


def check_mysql():
    # It counts matched rows, as the page demands.
    flags = pymysql.constants.CLIENT.FOUND_ROWS
    with mysql() as socket:
        connection = pymysql.connect(unix_socket=socket, client_flag=flags, autocommit=True)

        def execute(statement, values):
            cursor = connection.cursor()
            cursor.execute(statement, values)
            return cursor

        execute("CREATE DATABASE shop", None)
        connection.select_db("shop")
        for statement in TABLES.split(";"):
            execute(statement, None)
        for sql in blocks("docs/src/fencing.md", "MySQL"):
            check_sql(execute, sql)
        connection.close()


@moto.mock_aws
def check_dynamodb():
    (shown,) = blocks("docs/src/fencing.md", "One conditional write")
    request = json.loads(shown)
    place = {"region_name": "eu-west-1", "aws_access_key_id": "-", "aws_secret_access_key": "-"}
    store = boto3.client("dynamodb", **place)
    store.create_table(
        TableName="stock",
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    store.put_item(TableName="stock", Item=request["Key"] | {"amount": {"N": "5"}})

    def write(token):
        request["ExpressionAttributeValues"][":token"]["N"] = str(token)
        try:
            store.update_item(TableName="stock", **request)
        except store.exceptions.ConditionalCheckFailedException:
            return False
        return True

    check(write, shown)


for name, function in [
    ("PostgreSQL", check_postgresql),
    ("MySQL", check_mysql),
    ("DynamoDB", check_dynamodb),
]:
    function()
    print(f"fencing: {name} refuses the late write", flush=True)
