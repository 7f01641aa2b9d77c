"""Runs the statements of docs/src/fencing.md and fenced-writes.md in the databases they are for.

Holders overtake each other, repeat themselves, and round their tokens.
"""

import json

import boto3
import moto
import psycopg
import pymysql
from databases import mysql, postgresql
from recipes import around_payment, recipe, seats_table, statements

# As floating-point numbers, these tokens are equal.
FIRST, SECOND, THIRD, FOURTH = range(1884812463271051265, 1884812463271051269)
TABLES = """
    CREATE TABLE stock (id int PRIMARY KEY, amount int, fence bigint NOT NULL DEFAULT 0);
    INSERT INTO stock (id, amount) VALUES (5, 2);
    CREATE TABLE orders (id varchar(36) PRIMARY KEY, payment text);
    CREATE TABLE fences (resource varchar(128) PRIMARY KEY, token bigint NOT NULL);
    CREATE TABLE invoices (id int PRIMARY KEY, amount int, state text);
    INSERT INTO invoices VALUES (1234, 990, 'open');
    CREATE TABLE ledger (invoice int, amount int)
"""
# What the comment beside a statement begins with, and the numbers of rows that it means.
STOPS = {"": (), "no row": (0,), "a row": (1,), "fewer than 2 rows": (0, 1)}


class Database:
    """One connection to PostgreSQL or MySQL."""

    def __init__(self, connection):
        self.cursor = connection.cursor()

    def run(self, sql, token, owner=None, attempt=1):
        """Follow a recipe and its comments. Return whether it ran to its end."""
        values = {"token": token, "owner": owner, "payment": f"{owner} {attempt}"}
        return self.stop_in(statements(sql), values) is None

    def stop_in(self, steps, values):
        """Run statements until the comment of one says to stop, and return that comment."""
        for statement, comment in steps:
            self.cursor.execute(statement, values)
            if self.cursor.rowcount in STOPS[comment.partition(":")[0]]:
                self.cursor.execute("ROLLBACK")
                return comment
        return None

    def column(self, query):
        self.cursor.execute(query)
        return [value for (value,) in self.cursor.fetchall()]

    def free_seats(self):
        self.cursor.execute("DELETE FROM seats")
        self.cursor.execute("INSERT INTO seats (id) VALUES (5), (6)")


class DynamoDB:
    """A table of seats in a simulated DynamoDB."""

    def __init__(self):
        keys = {"aws_access_key_id": "-", "aws_secret_access_key": "-"}
        self.table = boto3.resource("dynamodb", region_name="eu-west-1", **keys).create_table(
            TableName="seats",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "N"}],
            BillingMode="PAY_PER_REQUEST",
        )

    def run(self, request, token, owner=None, attempt=1):
        purchase = {":owner": owner, ":payment": f"{owner} {attempt}"} if owner else {}
        values = {":token": token} | purchase
        try:
            self.table.update_item(Key={"id": 5}, ExpressionAttributeValues=values, **request)
        except self.table.meta.client.exceptions.ConditionalCheckFailedException:
            return False
        return True

    def free_seats(self):
        self.table.put_item(Item={"id": 5})


def check_sale(store, claim, sale):
    store.free_seats()
    assert store.run(claim, FIRST)
    assert store.run(claim, SECOND)
    assert store.run(claim, SECOND), "a claim can be repeated"
    assert not store.run(claim, FIRST), "a late holder cannot claim"
    assert not store.run(sale, FIRST, "a"), "a late holder cannot sell"
    assert store.run(sale, SECOND, "b")
    assert not store.run(claim, THIRD), "nobody pays for a sold seat"
    assert store.run(sale, SECOND, "b"), "a repeated sale must not lead to a refund"
    assert not store.run(sale, SECOND, "a"), "a token that was rounded to the same number"
    assert not store.run(sale, SECOND, "b", attempt=2), "a sale keeps its first payment"


def check_no_row(database):
    def reason(token, owner):
        database.run(recipe("When no row matches"), token, owner)
        return database.cursor.fetchone()

    claim, sale = around_payment(recipe("Sell a seat"))
    database.free_seats()
    database.run(claim, SECOND)
    assert reason(FIRST, "a") == (None, True)
    database.run(sale, SECOND, "b")
    assert reason(THIRD, "b") == (True, False), "the database must compare the ids"
    assert reason(THIRD, "a") == (False, False)


def check_several_seats(database):
    claim, sale = around_payment(recipe("Several seats", page="fenced-writes"))
    check_sale(database, claim, sale)
    owners = "SELECT owner FROM seats ORDER BY id"
    database.free_seats()
    assert database.run(claim, FIRST)
    assert database.run(recipe("Sell a seat"), SECOND, "b")
    assert not database.run(sale, FIRST, "a")
    assert database.column(owners) == ["b", None]
    assert not database.run(sale.replace("BEGIN;", ""), FIRST, "a")
    assert database.column(owners) == ["b", "a"], "the transaction is needed"

    database.free_seats()
    assert database.run(recipe("Sell a seat"), FIRST, "a")
    assert not database.run(claim, SECOND), "nobody pays for two seats if one is sold"


def check_stock(database):
    claim, sale = around_payment(recipe("A stock", page="fenced-writes"))
    assert database.run(claim, FIRST, "a")
    assert database.run(claim + sale, SECOND, "a")
    assert not database.run(sale, FIRST, "a"), "the retry has overtaken the first attempt"
    assert not database.run(claim, THIRD, "a"), "a double click"
    assert database.run(claim + sale, THIRD, "b")
    assert not database.run(claim, FOURTH, "c"), "nobody pays for an empty stock"
    assert database.column("SELECT amount FROM stock") == [0]
    assert database.column("SELECT id FROM orders ORDER BY id") == ["a", "b"]


def check_double_click_on_last_item(database):
    claim, sale = around_payment(recipe("A stock", page="fenced-writes"))
    steps, values = statements(claim), {"token": FIRST, "owner": "a"}
    for pause in range(1, len(steps)):
        database.run("DELETE FROM orders;\nUPDATE stock SET amount = 1, fence = 0;", FIRST)
        assert database.stop_in(steps[:pause], values) is None
        assert database.run(claim + sale, SECOND, "a")
        answer = database.stop_in(steps[pause:], values)
        assert answer.startswith("a row"), f"the buyer of the last item is told: {answer}"


def check_fence_row(database, other):
    sql = recipe("Read, decide, write", page="fenced-writes")
    if isinstance(database.cursor, pymysql.cursors.Cursor):
        sql = sql.replace("INSERT", "INSERT IGNORE", 1).replace(" ON CONFLICT DO NOTHING", "")
    assert database.run(sql.partition("SELECT")[0] + "COMMIT;", SECOND)
    assert not database.run(sql, FIRST)
    # A framework has begun the next holder's transaction, and has read before the lock.
    other.cursor.execute("BEGIN")
    assert other.column("SELECT state FROM invoices") == ["open"]
    assert database.run(sql, SECOND)
    assert not other.run(sql.replace("BEGIN;", ""), THIRD)
    assert database.column("SELECT amount FROM ledger") == [990]


def check_sql(connect):
    with connect() as first, connect() as second:
        database = Database(first)
        for statement in seats_table(), *TABLES.split(";"):
            database.cursor.execute(statement)
        check_sale(database, *around_payment(recipe("Sell a seat")))
        check_no_row(database)
        check_several_seats(database)
        check_stock(database)
        check_double_click_on_last_item(database)
        check_fence_row(database, Database(second))


def check_postgresql():
    with postgresql() as url:
        check_sql(lambda: psycopg.connect(url, autocommit=True))


def check_mysql():
    # It counts matched rows, as the page demands.
    options = {"client_flag": pymysql.constants.CLIENT.FOUND_ROWS, "autocommit": True}
    with mysql() as socket:
        with pymysql.connect(unix_socket=socket) as connection:
            connection.query("CREATE DATABASE shop")
        check_sql(lambda: pymysql.connect(unix_socket=socket, database="shop", **options))


@moto.mock_aws
def check_dynamodb():
    store = DynamoDB()
    claim, sale = json.loads(recipe("One conditional write", "json", "fenced-writes"))
    assert not store.run(claim, FIRST), "there is no such seat"
    check_sale(store, claim, sale)


for check in check_postgresql, check_mysql, check_dynamodb:
    check()
    print(f"fencing: {check.__name__} passed", flush=True)
