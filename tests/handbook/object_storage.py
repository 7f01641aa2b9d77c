"""Follows the recipe for object storage in docs/src/fenced-writes.md, with `minio` on the PATH.

A holder is paused between its read and its write, while the next holder stores its own token.
"""

import contextlib
import json
import os
import re
import secrets
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from controls import Control
from databases import STOP_SECONDS_MAX
from recipes import section
from servers import eventually, free_address

# As floating-point numbers, these tokens are equal.
FIRST, SECOND = range(1884812463271051265, 1884812463271051267)
BUCKET = "shop"
LATE_WRITE = "a late write got through"


@contextlib.contextmanager
def minio() -> Iterator[Any]:
    """Start MinIO on loopback with an empty bucket, and give a client for it."""
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true",
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    )
    os.environ.pop("AWS_PROFILE", None)
    address = free_address()
    password = secrets.token_hex()
    client = boto3.client(
        "s3",
        endpoint_url=f"http://{address}",
        region_name="us-east-1",
        aws_access_key_id="shop",
        aws_secret_access_key=password,
        config=Config(proxies={}, retries={"total_max_attempts": 1}),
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
    """A new object, whose token is kept where the recipe says."""

    def __init__(self, client: Any, recipe: str) -> None:
        self.client = client
        self.place = re.search(r"keep the token in the object's (content|metadata)", recipe)[1]
        self.name = {"Bucket": BUCKET, "Key": secrets.token_hex()}

    def read(self) -> tuple[int, str | None, dict[str, str]]:
        """Return the stored token, the data, and the condition for the next write."""
        try:
            stored = self.client.get_object(**self.name)
        except self.client.exceptions.NoSuchKey:
            return 0, None, {"IfNoneMatch": "*"}

        content = json.load(stored["Body"])
        fence = (content if self.place == "content" else stored["Metadata"])["fence"]
        return int(fence), content["data"], {"IfMatch": stored["ETag"]}

    def write(self, token: int, data: str, pause: Callable[[], object] = lambda: None) -> bool:
        """Return whether the data was written. `pause` runs between the first read and write."""
        stored_token, _, condition = self.read()
        if stored_token > token:
            return False
        pause()

        parts = {"content": {"data": data}, "metadata": {}}
        parts[self.place]["fence"] = str(token)
        body = json.dumps(parts["content"])
        try:
            self.client.put_object(**self.name, Body=body, Metadata=parts["metadata"], **condition)
        except ClientError as error:
            if error.response["Error"]["Code"] != "PreconditionFailed":
                raise
            return self.write(token, data)
        return True


def check_late_write(stored: FencedObject, first: str | None, second: str) -> None:
    """The object starts with the data `first`, and the second holder writes `second`."""
    if first is not None:
        assert stored.write(FIRST, first)

    assert not stored.write(FIRST, "late", lambda: stored.write(SECOND, second)), LATE_WRITE
    assert stored.read()[:2] == (SECOND, second)
    assert stored.write(SECOND, "sold"), "a holder can write again with the same token"


def main() -> None:
    recipe = section("One conditional write", "fenced-writes")
    with minio() as client:
        # In the first case, the second holder only claims the object, and keeps its data.
        for first, second in ("free", "free"), ("free", "reserved"), (None, "reserved"):
            check_late_write(FencedObject(client, recipe), first, second)

        in_metadata = Control("object's content", "object's metadata", LATE_WRITE)
        with in_metadata.breaking(recipe) as wrong:
            check_late_write(FencedObject(client, wrong), "free", "free")
    print("object storage: a token in the content stops late writes, and one in metadata doesn't")


main()
