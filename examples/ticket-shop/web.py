"""JSON over HTTP with only the standard library. In your shop, use your web framework."""

import json
import signal
import sys
import traceback
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen


def call(url, body=None, timeout=30):
    """Send a request (POST if it has a body). Return status and answer, or raise OSError."""
    data = None if body is None else json.dumps(body).encode()
    try:
        try:
            response = urlopen(Request(url, data), timeout=timeout)
        except HTTPError as refusal:
            response = refusal
        with response:
            return response.status, json.load(response)
    except HTTPException as error:
        raise ConnectionError("the answer is incomplete") from error


class Handler(BaseHTTPRequestHandler):
    """Calls the function for a request, and sends its result."""

    routes = {}

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        function = self.routes.get(f"{self.command} {self.path}")
        try:
            if function is None:
                status, answer = 404, {"error": "There is no such page."}
            else:
                status, answer = function(**json.loads(body or "{}"))
        except OSError as error:
            print(error, file=sys.stderr)
            status, answer = 503, {"error": "Part of the service is not responding."}
        except Exception:
            traceback.print_exc()
            status, answer = 500, {"error": "Something went wrong. See the service's log."}
        page = isinstance(answer, str)
        content = (answer if page else json.dumps(answer)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/html; charset=utf-8" if page else "application/json")
        self.send_header("Content-Length", str(len(content)))
        if status == 503:
            self.send_header("Retry-After", "1")
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = answer

    def log_message(self, *_):
        """Log nothing for each request."""


def serve(routes):
    """Serve functions, such as {"POST /buy": buy}, on a free port until SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    Handler.routes = routes
    ThreadingHTTPServer.request_queue_size = 256
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        print(f"http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
