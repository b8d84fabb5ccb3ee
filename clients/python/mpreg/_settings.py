"""Connection settings, from arguments and from the environment."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import tempfile
from collections.abc import Awaitable, Callable, Iterable, Iterator
from pathlib import Path
from ssl import SSLContext, create_default_context

from . import _dotenv
from ._errors import INVALID_ARGUMENT, log, not_executed

DEFAULT_URL = "ws://127.0.0.1:6747"
LARGEST = 64 << 20  # a node's default message size limit, in bytes

Token = str | tuple[str, float]  # optionally with the seconds for which it is valid
TokenSource = Callable[[], Token | Awaitable[Token]]


@dataclasses.dataclass(frozen=True)
class TLSFiles:
    """The PEM files that the environment names."""

    ca: Path | None = None
    cert: Path | None = None
    key: Path | None = None

    def load(self) -> SSLContext:
        """Reads the files. Doing so for each connection picks up rotated certificates."""
        variables = "MPREG_TLS_CA"
        try:
            with _for_openssl(self.ca) as ca:
                context = create_default_context(cafile=ca)
            variables = "MPREG_TLS_CERT and MPREG_TLS_KEY"
            with _for_openssl(self.cert) as cert, _for_openssl(self.key) as key:
                if cert:
                    context.load_cert_chain(cert, key, password="")  # never prompt
                elif key:
                    raise FileNotFoundError("the key has no certificate")
        except (OSError, UnicodeError) as failure:
            raise not_executed(INVALID_ARGUMENT, f"cannot load {variables}: {failure}") from failure
        return context


@contextlib.contextmanager
def _for_openssl(path: Path | None) -> Iterator[Path | None]:
    """Yields path or, for a file in UTF-16, a private copy in UTF-8. The ssl module takes keys only from files."""
    if path is None or not _dotenv.is_utf16(data := path.read_bytes()):
        yield path
        return
    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory, path.name)
        copy.write_text(_dotenv.decode(data), "utf-8")
        yield copy


@dataclasses.dataclass(frozen=True)
class Settings:
    """How to connect to a cluster. Times are in seconds."""

    urls: tuple[str, ...] = dataclasses.field(repr=False)  # may hold a password or a key
    token: str | TokenSource | None = dataclasses.field(repr=False)
    ssl: SSLContext | bool | None
    connect_timeout: float
    ping_interval: float
    ping_timeout: float
    max_message_bytes: int
    tls_files: TLSFiles = TLSFiles()

    def __post_init__(self) -> None:
        for name in "connect_timeout", "ping_interval", "ping_timeout", "max_message_bytes":
            if not getattr(self, name) > 0:
                raise ValueError(f"{name} must be positive")
        if not (self.token is None or isinstance(self.token, str) or callable(self.token)):
            raise TypeError("token must be a string, or a function that returns one")

    def with_environment(self) -> Settings:
        """Returns the settings of a client that was given no URL.

        Other clients ignore the environment, because its credentials may be meant for another cluster.
        """
        get = _Environment().get
        token = self.token or get("MPREG_TOKEN") or None
        if token is None and (token_file := _path(get("MPREG_TOKEN_FILE"))):
            token = functools.partial(_read_token, token_file)
        files = TLSFiles(
            ca=_path(get("MPREG_CA") or get("MPREG_TLS_CA")),
            cert=_path(get("MPREG_TLS_CERT")),
            key=_path(get("MPREG_TLS_KEY")),
        )
        urls = split_urls([get("MPREG_URL") or DEFAULT_URL])
        return dataclasses.replace(self, urls=urls, token=token, tls_files=files)


def split_urls(lists: Iterable[str]) -> tuple[str, ...]:
    """Returns the URLs in comma-separated lists. An empty list is kept, to be reported as an invalid URL."""
    urls: list[str] = []
    for text in lists:
        if not isinstance(text, str):
            raise TypeError(f"a URL must be a string, not {type(text).__name__}; pass a list as Cluster(*urls)")
        for part in [part.strip() for part in text.split(",") if part.strip()] or [text]:
            if urls and "://" not in part and "?" in urls[-1]:  # the comma belongs to a query
                urls[-1] += "," + part
            else:
                urls.append(part)
    return tuple(urls)


class _Environment:
    """The process's variables, which override those of .env in the working directory."""

    def __init__(self) -> None:
        self._file = _dotenv.File()
        if os.environ.get("MPREG_SUPERVISED"):  # the node has set everything, and the file is its own
            return
        try:
            if (path := Path(".env")).is_file():
                self._file = _dotenv.read(path, os.environ)
        except UnicodeError as failure:
            raise not_executed(INVALID_ARGUMENT, f"cannot read .env: {failure}") from failure
        except OSError as failure:
            if "MPREG_URL" not in os.environ:  # the file may name another node than the default
                raise not_executed(INVALID_ARGUMENT, f"cannot read .env: {failure}") from failure
            log.warning("ignoring .env: %s", failure)

    def get(self, name: str) -> str:
        if name not in os.environ and (problem := self._file.errors.get(name)):
            raise not_executed(INVALID_ARGUMENT, f"cannot use {name} in .env: {problem}")
        return os.environ.get(name, self._file.values.get(name, "")).strip()


def _path(name: str) -> Path | None:
    return Path(name).absolute() if name else None  # the program may change its directory later


def _read_token(path: Path) -> str:
    """Returns the first token in a file, skipping blank lines and comments."""
    try:
        lines = _dotenv.decode(path.read_bytes()).splitlines()
    except (OSError, UnicodeError) as failure:
        raise not_executed(INVALID_ARGUMENT, f"cannot read MPREG_TOKEN_FILE: {failure}") from failure
    for line in map(str.strip, lines):
        if line and not line.startswith("#"):
            return line
    raise not_executed(INVALID_ARGUMENT, f"MPREG_TOKEN_FILE {path} contains no tokens")
