"""A very small JSON server. A route such as "GET /orders/{id}" leads to a function from a request to a response."""

import json
import logging
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import unquote, urlsplit

import service

Json = dict[str, Any]
Response = tuple[int, Json]


class BadRequest(Exception):
    """The client sent something that no retry can mend."""


@dataclass(frozen=True, kw_only=True)
class Request:
    path_id: str
    headers: Message
    body: bytes

    def fields(self, **types: type) -> Json:
        """The named fields of the JSON body, each of which must have the given type."""
        try:
            document = json.loads(self.body)
        except ValueError as error:
            raise BadRequest("the body must be JSON") from error
        if not isinstance(document, dict):
            raise BadRequest("the body must be a JSON object")
        for name, expected_type in types.items():
            if type(document.get(name)) is not expected_type:
                raise BadRequest(f"{name} must be of type {expected_type.__name__}")
        return {name: document[name] for name in types}


Routes = Mapping[str, Callable[[Request], Response]]


class Server(ThreadingHTTPServer):
    routes: Routes
    daemon_threads = False  # Finish the open requests before exiting.
    request_queue_size = 512
    timeout = 0.1


class Handler(BaseHTTPRequestHandler):
    server: Server
    timeout = 5

    def answer(self) -> None:
        try:
            status, document = self.call_route()
        except BadRequest as error:
            status = 400
            document = {"error": str(error)}
        except Exception as error:
            logging.warning("%s %s failed: %r", self.command, self.path, error)
            status = 503
            document = {"error": "try again later"}
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = answer

    def call_route(self) -> Response:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        collection, _, path_id = urlsplit(self.path).path.strip("/").partition("/")
        route = f"{self.command} /{collection}"
        if path_id:
            route += "/{id}"
        if route not in self.server.routes:
            return 404, {"error": "no such route"}
        request = Request(path_id=unquote(path_id), headers=self.headers, body=body)
        return self.server.routes[route](request)


def server(routes: Routes) -> service.Worker:
    """A worker that serves the routes on 127.0.0.1, at the port in PORT."""

    def serve() -> None:
        port = int(os.environ.get("PORT", "8080"))
        with Server(("127.0.0.1", port), Handler) as http_server:
            http_server.routes = routes
            while not service.stopping.is_set():
                http_server.handle_request()

    return serve
