"""Options that give a Java program the machine's certificates and proxy, of which Java reads neither by itself."""

import hashlib
import struct
import urllib.parse
import urllib.request
from pathlib import Path

from onceproof.harness.artifacts import transfer

_PASSWORD = "onceproof"  # of a file with public certificates
_JKS_MAGIC, _JKS_VERSION, _JKS_CERTIFICATE = 0xFEEDFEED, 2, 2
_JKS_SALT = b"Mighty Aphrodite"


def trust_options(folder: Path) -> list[str]:
    """Write the machine's certificates as a key store into `folder`, and return the options that make Java use it."""
    certificates = transfer.tls_context().get_ca_certs(binary_form=True)
    if not certificates:
        return []
    content = struct.pack(">III", _JKS_MAGIC, _JKS_VERSION, len(certificates))
    for number, certificate in enumerate(certificates):
        content += struct.pack(">I", _JKS_CERTIFICATE) + _text(str(number)) + struct.pack(">Q", 0)
        content += _text("X.509") + struct.pack(">I", len(certificate)) + certificate
    digest = hashlib.sha1(_PASSWORD.encode("utf-16-be") + _JKS_SALT + content, usedforsecurity=False).digest()
    store = folder / "certificates.jks"
    store.write_bytes(content + digest)
    settings = {"trustStore": store, "trustStoreType": "JKS", "trustStorePassword": _PASSWORD}
    return [f"-Djavax.net.ssl.{name}={value}" for name, value in settings.items()]


def proxy_options(host: str) -> list[str]:
    """Return the options for reaching a host through HTTPS_PROXY; none if NO_PROXY names the host.

    There are none for a proxy with a password either, which `maven_repository` uses in Java's place.
    """
    proxy = urllib.request.getproxies().get("https")
    if not proxy or "@" in proxy or urllib.request.proxy_bypass(host):
        return []
    try:
        address = urllib.parse.urlsplit(proxy if "://" in proxy else f"http://{proxy}")
        return [f"-Dhttps.proxyHost={address.hostname}", f"-Dhttps.proxyPort={address.port or 80}"]
    except ValueError:
        return []


def _text(text: str) -> bytes:
    return struct.pack(">H", len(text)) + text.encode("ascii")
