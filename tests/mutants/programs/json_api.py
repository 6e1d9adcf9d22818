"""What the recorded APIs share: a server for JSON on the port in PORT, and a producer that waits for each record."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from confluent_kafka import Producer


def serve(respond):
    """`respond` gets the method, the path and the body of a request, and returns a status and a body."""

    class Handler(BaseHTTPRequestHandler):
        def answer(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", "0")))
            status, document = respond(self.command, self.path, json.loads(sent or "null"))
            body = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = answer

    ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8080"))), Handler).serve_forever()


class Publisher:
    def __init__(self):
        self._producer = Producer({"bootstrap.servers": os.environ["BOOTSTRAP"], "enable.idempotence": True})

    def publish(self, topic, key, value):
        errors = []
        self._producer.produce(topic, json.dumps(value), key, on_delivery=lambda error, _: errors.append(error))
        if self._producer.flush(30) or any(errors):
            os._exit(1)
