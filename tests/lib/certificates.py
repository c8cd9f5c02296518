"""Certificates for TLS servers on loopback, and their CAs."""
import pathlib
import ssl
import subprocess
import tempfile

PUBLIC_CAS = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")


class Certificate:
    """With host, a server's certificate; otherwise a CA's. Without issuer, it signs itself.
    like: the Certificate whose key it reuses."""

    def __init__(self, directory: str, name: str, issuer: "Certificate | None" = None, host: str = "", expired: bool = False,
                 like: "Certificate | None" = None) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(dir=directory))
        self.path, self.key = self.dir / "crt", like.key if like else self.dir / "key"
        subprocess.run([*(["faketime", "-f", "-3d"] if expired else []), "openssl", "req", "-x509", "-days", "2", "-subj", "/CN=" + name, "-out", self.path,
                        *(["-key", self.key] if like else ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.key]),
                        *(["-CA", issuer.path, "-CAkey", issuer.key] if issuer else []),
                        *(["-addext", "subjectAltName=" + host, "-addext", "basicConstraints=CA:FALSE"] if host else [])],
                       check=True, capture_output=True)


def pem(*certificates: Certificate) -> str:
    return "".join(certificate.path.read_text() for certificate in certificates)


def server_context(*chain: Certificate) -> ssl.SSLContext:
    """For a server that sends these certificates, its own first."""
    path, context = chain[0].dir / "chain", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    path.write_text(pem(*chain))
    context.load_cert_chain(path, chain[0].key)
    return context
