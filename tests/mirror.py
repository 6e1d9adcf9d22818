"""A company's way to packages: a mirror with its own certificate and a password, and a proxy with one."""

import base64
import datetime
import ipaddress
import select
import socket
import ssl
import threading
from contextlib import contextmanager, suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import quote

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

PASSWORD = "hush@/:+hush"
CREDENTIALS = f"builder:{quote(PASSWORD, safe='')}"
_BASIC = "Basic " + base64.b64encode(f"builder:{PASSWORD}".encode()).decode()
_POM = "<project><modelVersion>4.0.0</modelVersion>{}<dependencies>{}</dependencies></project>"
_NAMED = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>"


def jar(comment):
    """Return a ZIP archive without files."""
    return b"PK\5\6" + bytes(16) + len(comment).to_bytes(2, "little") + comment


JAR = jar(b"a jar")


def publish(repository, group, artifact, version, content=JAR, needs=()):
    folder = repository.joinpath(*group.split("."), artifact, version)
    folder.mkdir(parents=True)
    (folder / f"{artifact}-{version}.jar").write_bytes(content)
    needed = "".join(f"<dependency>{_NAMED.format(*each.split(':'))}</dependency>" for each in needs)
    (folder / f"{artifact}-{version}.pom").write_text(_POM.format(_NAMED.format(group, artifact, version), needed))
    versions = "".join(f"<version>{each.name}</version>" for each in folder.parent.iterdir() if each.is_dir())
    listed = f"<metadata><versioning><versions>{versions}</versions></versioning></metadata>"
    (folder.parent / "maven-metadata.xml").write_text(listed)


def certified(authority_file, *hosts):
    """Write the certificate of a new authority, and return the context of a server that has one of it."""
    now, keys = datetime.datetime.now(datetime.UTC), [ec.generate_private_key(ec.SECP256R1()) for _ in range(2)]

    def signed(name, key, *extensions):
        subject, issuer = (x509.Name.from_rfc4514_string(f"CN={each}") for each in (name, "authority"))
        day = datetime.timedelta(days=1)
        made = x509.CertificateBuilder(
            issuer, subject, key.public_key(), x509.random_serial_number(), now - day, now + day
        )
        own = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
        for each in (*extensions, own, x509.AuthorityKeyIdentifier.from_issuer_public_key(keys[0].public_key())):
            made = made.add_extension(each, critical=isinstance(each, x509.BasicConstraints))
        return made.sign(keys[0], hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    signing = x509.KeyUsage(*[False] * 5, True, *[False] * 3)
    authority_file.write_bytes(signed("authority", keys[0], x509.BasicConstraints(True, None), signing))
    names = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1")), *map(x509.DNSName, hosts)])
    key = keys[1].private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (file := authority_file.with_suffix(".server")).write_bytes(signed("mirror", keys[1], names) + key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(file)
    return context


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def send_head(self):
        self.server.seen.append((self.path, self.headers))
        if self.server.protected and self.headers["Authorization"] != _BASIC:
            return self.send_error(401)
        return self.deliver()

    def deliver(self):
        if self.server.redirects_to and self.path.endswith(".jar"):
            self.send_response(302)
            self.send_header("Location", self.server.redirects_to + self.path)
            return self.end_headers()
        return super().send_head()

    def do_CONNECT(self):
        """Lead to the port `leads_to` of this machine, whichever host is asked for."""
        self.server.seen.append((self.path, self.headers))
        if self.server.protected and self.headers["Proxy-Authorization"] != _BASIC:
            self.send_error(407)
            return
        with socket.create_connection(("127.0.0.1", self.server.leads_to), 10) as onward, suppress(OSError):
            self.send_response(200)
            self.end_headers()
            other = {onward: self.connection, self.connection: onward}
            while (ready := select.select(list(other), [], [], 60)[0]) and (data := ready[0].recv(65536)):
                other[ready[0]].sendall(data)


@contextmanager
def serving(folder, tls=None, *, leads_to=0, handler=Handler):
    """Yield a server of a folder, which is a proxy too. `seen` has the path and the headers of each request."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(handler, directory=folder)) as server:
        server.seen, server.protected, server.redirects_to, server.leads_to = [], True, "", leads_to
        server.url = f"http{'s' * bool(tls)}://127.0.0.1:{server.server_port}"
        server.with_password = server.url.replace("://", f"://{CREDENTIALS}@")
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
