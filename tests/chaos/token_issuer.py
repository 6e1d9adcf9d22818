"""An OAuth 2 server on loopback: signed tokens for client credentials at /token, and its keys at /keys."""

import base64
import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.kafka_writer import java

AUDIENCE = "kafka"


def _signed(key, issuer, client):
    claims = java("org.jose4j.jwt.JwtClaims")()
    claims.setIssuer(issuer)
    claims.setSubject(client)
    claims.setAudience(AUDIENCE)
    claims.setIssuedAtToNow()
    claims.setExpirationTimeMinutesInTheFuture(60)
    signature = java("org.jose4j.jws.JsonWebSignature")()
    signature.setPayload(claims.toJson())
    signature.setKey(key.getPrivateKey())
    signature.setKeyIdHeaderValue(key.getKeyId())
    signature.setAlgorithmHeaderValue("RS256")
    return str(signature.getCompactSerialization())


@contextmanager
def started(client, secret):
    """Yield the URL of an issuer that knows one client."""
    key = java("org.jose4j.jwk.RsaJwkGenerator").generateJwk(2048)
    key.setKeyId("one")
    keys = {"keys": [json.loads(str(key.toJson()))]}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.answer(200, keys)

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            if self.headers["Authorization"] == f"Basic {base64.b64encode(f'{client}:{secret}'.encode()).decode()}":
                self.answer(200, {"access_token": token, "token_type": "Bearer"})
            else:
                self.answer(401, {"error": "invalid_client", "error_description": "unknown client"})

        def answer(self, status, document):
            body = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        token = _signed(key, url, client)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield url
        finally:
            server.shutdown()
