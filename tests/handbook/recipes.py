"""Reads the code of the handbook's recipes."""

import pathlib
import re

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent


def blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


def section(heading: str, page: str = "fencing") -> str:
    """Return the text below a heading of a page of the handbook."""
    text = (REPOSITORY / f"docs/src/{page}.md").read_text()
    return text.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def recipe(heading, language="sql", page="fencing"):
    """Return the block below a heading of a page of the handbook."""
    (block,) = blocks(section(heading, page), language)
    return block


def statements(sql):
    """Return each statement, with the drivers' placeholders, and the comment beside it."""
    text = re.sub(r"\$(\w+)", r"%(\1)s", sql)
    return re.findall(r"^(\w[^;]*);(?: +-- (.*))?$", text, re.MULTILINE)


def around_payment(sql):
    """Split a sale into what comes before the payment, and what comes after it."""
    before, payment, after = sql.rpartition("-- Take the payment.")
    return before, payment + after


def seats_table():
    """Return the statement that creates the seats, with the handbook's column."""
    column = re.search("-- The column is: (.*)", recipe("Sell a seat"))[1]
    return f"CREATE TABLE seats (id int PRIMARY KEY, owner text, payment text, {column})"
