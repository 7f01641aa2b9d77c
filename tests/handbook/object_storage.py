"""Follows the recipe for object storage in docs/src/fenced-writes.md, with `minio` on the PATH.

A holder is paused between its read and its write, while the next holder stores its own token.
Or the answer to its write is lost, and the SDK retries.
"""

import contextlib
import functools
import itertools
import json
import os
import re
import secrets
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from http import HTTPStatus
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, ConnectionClosedError
from botocore.httpsession import URLLib3Session
from controls import Control
from databases import STOP_SECONDS_MAX
from recipes import section
from servers import eventually, free_address

# As floating-point numbers, these tokens are equal.
FIRST, SECOND = range(1884812463271051265, 1884812463271051267)
BUCKET = "shop"
LATE_WRITE = "a late write got through"
APPLIED_TWICE = "a change was applied twice"
WRONG_ANSWER = "a change that was applied is reported as refused"
FIND_ID = "If it lists your change's id, report success."
CHECK_TOKEN = "If its token is higher than yours, stop."
ADD_ID = "add its id to the list"


@contextlib.contextmanager
def minio() -> Iterator[Any]:
    """Start MinIO on loopback with an empty bucket, and give a client with default retries."""
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true",
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    )
    for name in "AWS_PROFILE", "AWS_MAX_ATTEMPTS", "AWS_RETRY_MODE":
        os.environ.pop(name, None)
    address = free_address()
    password = secrets.token_hex()
    client = boto3.client(
        "s3",
        endpoint_url=f"http://{address}",
        region_name="us-east-1",
        aws_access_key_id="shop",
        aws_secret_access_key=password,
        config=Config(proxies={}),
    )

    def is_ready() -> None:
        try:
            client.list_buckets()
        except (BotoCoreError, ClientError) as error:
            if server.poll() is not None:
                raise RuntimeError("MinIO did not start") from error
            raise AssertionError("MinIO is not ready") from error

    with tempfile.TemporaryDirectory(prefix="minio-") as directory:
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": directory,
            "MINIO_ROOT_USER": "shop",
            "MINIO_ROOT_PASSWORD": password,
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",  # Otherwise it looks for a newer release on the internet.
        }
        command = ["minio", "server", "--quiet", "--address", address, f"{directory}/data"]
        server = subprocess.Popen(command, env=environment)
        try:
            eventually(is_ready)
            client.create_bucket(Bucket=BUCKET)
            yield client
        finally:
            server.kill()
            server.wait(STOP_SECONDS_MAX)


class FencedObject:
    """A new object that is changed as the recipe says. A change appends an item to its data."""

    def __init__(self, client: Any, recipe: str) -> None:
        self.client = client
        self.recipe = recipe
        self.place = re.search(r"Keep the token in the object's (content|metadata)", recipe)[1]
        self.name = {"Bucket": BUCKET, "Key": secrets.token_hex()}

    def read(self) -> tuple[int, dict[str, Any], dict[str, str]]:
        """Return the stored token, the content, and the condition for the next write."""
        try:
            stored = self.client.get_object(**self.name)
        except self.client.exceptions.NoSuchKey:
            return 0, {"data": [], "changes": []}, {"IfNoneMatch": "*"}

        content = json.load(stored["Body"])
        fence = (content if self.place == "content" else stored["Metadata"])["fence"]
        return int(fence), content, {"IfMatch": stored["ETag"]}

    def data(self) -> list[str]:
        return self.read()[1]["data"]

    def write(
        self, token: int, item: str | None, pause: Callable[[], object] = lambda: None
    ) -> bool:
        """Return whether the change is reported as done. `pause` runs before the first write.

        The item is also the change's id. Without an item, only the token is stored.
        """
        stored_token, content, condition = self.read()
        for step in re.findall(r"^\d\. (.*)", self.recipe, re.MULTILINE):
            if step == FIND_ID and item in content["changes"]:
                return True
            if step == CHECK_TOKEN and stored_token > token:
                return False
        pause()

        if item is not None:
            content["data"].append(item)
            content["changes"] = [*content["changes"], item] if ADD_ID in self.recipe else [item]
        parts = {"content": content, "metadata": {}}
        parts[self.place]["fence"] = str(token)
        body = json.dumps(content)
        try:
            self.client.put_object(**self.name, Body=body, Metadata=parts["metadata"], **condition)
        except ClientError as error:
            if str(error.response["ResponseMetadata"]["HTTPStatusCode"]) not in self.recipe:
                raise
            return self.write(token, item)
        return True


def check_late_writes(client: Any, recipe: str) -> None:
    for exists, item in (True, None), (True, "reserved"), (False, "reserved"):
        stored = FencedObject(client, recipe)
        if exists:
            assert stored.write(FIRST, "free")

        overtake = functools.partial(stored.write, SECOND, item)
        assert not stored.write(FIRST, "late", overtake), LATE_WRITE
        assert "late" not in stored.data(), LATE_WRITE
        assert stored.write(SECOND, "sold"), "a holder can write again with the same token"


def lose_next_answer(client: Any, meanwhile: Callable[[], object]) -> None:
    """Let the next write reach the store, call `meanwhile`, and report a broken connection."""
    event = "before-send.s3.PutObject"

    def send(request: Any, **_: object) -> None:
        client.meta.events.unregister(event, send)
        with contextlib.closing(URLLib3Session()) as session:
            assert session.send(request).status_code == HTTPStatus.OK
        meanwhile()
        raise ConnectionClosedError(endpoint_url=request.url)

    client.meta.events.register(event, send)


def check_lost_answer(client: Any, recipe: str, exists: bool, rival_token: int | None) -> None:
    """With a `rival_token`, another change comes between the lost answer and the SDK's retry."""
    stored = FencedObject(client, recipe)
    if exists:
        assert stored.write(FIRST, "free")

    lose_next_answer(client, lambda: rival_token and stored.write(rival_token, "rival"))
    is_done = stored.write(FIRST, "sold")

    assert stored.data().count("sold") == 1, APPLIED_TWICE
    assert ("rival" in stored.data()) == bool(rival_token), "the rival's change is lost"
    assert is_done, WRONG_ANSWER


def main() -> None:
    recipe = section("Object storage", "fenced-writes")
    with minio() as client:
        check_late_writes(client, recipe)
        for exists, rival_token in itertools.product((False, True), (None, FIRST, SECOND)):
            check_lost_answer(client, recipe, exists, rival_token)

        in_metadata = Control("in the object's content", "in the object's metadata", LATE_WRITE)
        with in_metadata.breaking(recipe) as wrong:
            check_late_writes(client, wrong)
        with Control(FIND_ID, "", APPLIED_TWICE).breaking(recipe) as wrong:
            check_lost_answer(client, wrong, True, None)
        with Control(ADD_ID, "store only its id", APPLIED_TWICE).breaking(recipe) as wrong:
            check_lost_answer(client, wrong, True, FIRST)
        token_first = Control(FIND_ID, f"{CHECK_TOKEN}\n3. {FIND_ID}", WRONG_ANSWER)
        with token_first.breaking(recipe) as wrong:
            check_lost_answer(client, wrong, True, SECOND)
    print("object storage: late writes are refused, and a retried change is applied once")


main()
