"""Reach a schema registry with the settings that Confluent's Java serializers take from a properties file.

    registry_access.registry("https://registry:8081", Path("client.properties"))

Kafka's own classes read the file, its `${file:…}` variables, its JAAS configuration and its key stores.
"""

import base64
import ctypes
import os
import ssl
import textwrap
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import jpype

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.external import access, client_properties
from onceproof.harness.codecs import registry_http
from onceproof.harness.codecs.registry_http import Registry, TokenIssuer

_CLOSE_ON_EXEC = 1
_PREFIX = "schema.registry."
_BASIC, _BEARER = "basic.auth.credentials.source", "bearer.auth.credentials.source"
_CLOUD_HEADERS = {"logical.cluster": "target-sr-cluster", "identity.pool.id": "Confluent-Identity-Pool-Id"}
Settings = Mapping[str, str]


def registry(url: str, properties: Path | None) -> Registry:
    """Return the registry at a URL with the settings of a file. Raises BadInput, which quotes no secret."""
    if not url or properties is None:
        return Registry(url=url)
    servers = registry_http.servers(url)
    given = settings = access.read_properties(properties)
    try:
        used = (*client_properties.OF_REGISTRY, "sasl.", client_properties.PROVIDERS)
        config = _java("common.config.AbstractConfig")(
            _java("common.config.ConfigDef")(), _map({k: v for k, v in given.items() if k.startswith(used)}), False
        )
        settings = {str(name): str(value) for name, value in config.originals().items()}
        providers = tuple(f"${{{each.strip()}:" for each in given.get("config.providers", "").split(",") if each)
        for name in (name for name, value in settings.items() if any(each in value for each in providers)):
            raise BadInput(
                f"{name}: the value refers to a config provider, but its provider gives no value; allowed: a key that "
                "the config provider has, with the "
                "provider's class in config.providers.NAME.class"
            )
        own = {name.removeprefix(_PREFIX): value for name, value in settings.items() if name.startswith(_PREFIX)}
        both = settings | own
        cloud = {header: both.get(f"bearer.auth.{name}", "") for name, header in _CLOUD_HEADERS.items()}
        tls = _tls({name: value for name, value in own.items() if name.startswith("ssl.")})
        if tls and any(each.startswith("http:") for each, _ in servers):
            raise BadInput(f"{_PREFIX}ssl.* asks for TLS, but the registry's URL begins with http:; allowed: https:")
        return Registry(
            url=url,
            user_info=_user_info(both),
            token=_token(both),
            headers={name: value for name, value in cloud.items() if value},
            tls=tls,
        )
    except jpype.JException as error:
        cause = f": {error.getCause().getMessage()}" if error.getCause() else ""
        says = " ".join(client_properties.redaction(given, settings).text(f"{error.getMessage()}{cause}").split())
        raise BadInput(f"{properties}: settings of the schema registry: {says[:400]}") from None
    except (BadInput, ssl.SSLError) as error:
        raise BadInput(f"{properties}: {error}") from None


def _java(name: str) -> Any:
    return jpype.JClass(f"org.apache.kafka.{name}")


def _map(settings: Settings) -> Any:
    return jpype.java.util.HashMap(dict(settings))


def _client_config(settings: Settings) -> Any:
    """Return the parsed TLS and SASL settings of a Kafka client, with their defaults."""
    return _java("common.config.ConfigDef")().withClientSslSupport().withClientSaslSupport().parse(_map(settings))


def _needed(settings: Settings, name: str, source: str) -> str:
    if not settings.get(name):
        raise BadInput(f"{name}: missing; {source} needs it, so add it to the properties file")
    return settings[name]


def _login(settings: Settings, source: str) -> dict[str, str]:
    """Return the options of the brokers' login module."""
    return client_properties.login_options(_needed(settings, client_properties.JAAS, source))


def _user_info(settings: Settings) -> str:
    source = settings.get(_BASIC, "").upper() or ("USER_INFO" if settings.get("basic.auth.user.info") else "URL")
    if source == "SASL_INHERIT":
        login = _login(settings, source)
        return f"{_needed(login, 'username', source)}:{_needed(login, 'password', source)}"
    if source not in ("URL", "USER_INFO"):
        raise BadInput(f"{_BASIC}: allowed: URL, USER_INFO, SASL_INHERIT")
    if source == "USER_INFO" and ":" not in _needed(settings, "basic.auth.user.info", source):
        raise BadInput("basic.auth.user.info: allowed: user:password")
    return settings["basic.auth.user.info"] if source == "USER_INFO" else ""


def _token(settings: Settings) -> str | TokenIssuer:
    source = settings.get(_BEARER, "").upper()
    if source in ("", "STATIC_TOKEN"):
        return _needed(settings, "bearer.auth.token", source) if source else settings.get("bearer.auth.token", "")
    if source == "SASL_OAUTHBEARER_INHERIT":
        login = _login(settings, source) if "sasl.jaas.config" in settings else {}
        inherited = {"bearer.auth.issuer.endpoint.url": settings.get("sasl.oauthbearer.token.endpoint.url", "")}
        for name, option in (("client.id", "clientId"), ("client.secret", "clientSecret")):
            newer = settings.get(f"sasl.oauthbearer.client.credentials.{name}")
            inherited[f"bearer.auth.{name}"] = newer or login.get(option, "")
        inherited["bearer.auth.scope"] = settings.get("sasl.oauthbearer.scope") or login.get("scope", "")
        settings = {**inherited, **settings}
    elif source != "OAUTHBEARER":
        raise BadInput(f"{_BEARER}: allowed: STATIC_TOKEN, OAUTHBEARER, SASL_OAUTHBEARER_INHERIT")
    endpoint = "bearer.auth.issuer.endpoint.url"
    return TokenIssuer(
        url=registry_http.split(_needed(settings, endpoint, source), endpoint)[0],
        client_id=_needed(settings, "bearer.auth.client.id", source),
        client_secret=_needed(settings, "bearer.auth.client.secret", source),
        scope=settings.get("bearer.auth.scope", ""),
    )


def _tls(settings: Settings) -> ssl.SSLContext | None:
    if not settings:
        return None
    config = _client_config(settings)
    if unknown := sorted(name for name in settings if not config.containsKey(name)):
        allowed = "the names of Kafka's Java client, such as ssl.truststore.location and ssl.keystore.location"
        raise BadInput(f"{_PREFIX}{unknown[0]}: no such setting; allowed after {_PREFIX}: {allowed}")
    factory = _java("common.security.ssl.DefaultSslEngineFactory")()
    factory.configure(config)
    trusted, own = factory.truststore(), factory.keystore()
    authorities = None
    if trusted is not None:
        certificates = (trusted.getCertificate(alias) for alias in trusted.aliases())
        authorities = "".join(_pem("CERTIFICATE", each) for each in certificates if each is not None)
        if not authorities:
            raise BadInput(f"{_PREFIX}ssl.truststore: no certificate can be read; is its password missing?")
    context = ssl.create_default_context(cadata=authorities)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Java accepts a CA without key usage, as keytool makes it
    context.check_hostname = settings.get("ssl.endpoint.identification.algorithm", "https").lower() not in ("", "none")
    if own is not None:
        _load_key(context, own, settings.get("ssl.key.password") or settings.get("ssl.keystore.password"))
    return context


def _load_key(context: ssl.SSLContext, store: Any, password: str | None) -> None:
    alias = next((each for each in store.aliases() if store.isKeyEntry(each)), None)
    if alias is None:
        raise BadInput(f"{_PREFIX}ssl.keystore: has no private key; allowed: a store with a key and its certificate")
    key = store.getKey(alias, jpype.JString(password).toCharArray() if password else None)
    chain = "".join(_pem("CERTIFICATE", each) for each in store.getCertificateChain(alias))
    # Python reads a key only from a path. This one is in memory, so the key reaches no disk.
    with os.fdopen(_file_in_memory(), "w") as memory:
        memory.write(_pem("PRIVATE KEY", key) + chain)
        memory.flush()
        context.load_cert_chain(f"/proc/self/fd/{memory.fileno()}")


def _file_in_memory() -> int:
    """Return the descriptor of a new file. conda-forge's Python is built without os.memfd_create."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"key", _CLOSE_ON_EXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


def _pem(label: str, item: Any) -> str:
    body = textwrap.fill(base64.b64encode(bytes(item.getEncoded())).decode(), 64)
    return f"-----BEGIN {label}-----\n{body}\n-----END {label}-----\n"
