"""Stands in for cert-manager and the Prometheus Operator."""

import json

from commands import CommandError, eventually, run

KINDS = {"Certificate": "cert-manager.io", "ServiceMonitor": "monitoring.coreos.com"}
USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}
NEW_CERTIFICATE = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 90"


def define_kinds(api):
    """Let Kubernetes store their objects. test_rendering.py has the real schemas."""
    anything = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": anything}]
    for kind, group in KINDS.items():
        names = {"kind": kind, "plural": f"{kind.lower()}s"}
        spec = {"group": group, "names": names, "scope": "Namespaced", "versions": versions}
        definition = {"metadata": {"name": f"{names['plural']}.{group}"}, "spec": spec}
        api.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    eventually(lambda: run("kubectl get --output json", ",".join(KINDS)), despite=CommandError)


def specs(kind):
    return [each["spec"] for each in json.loads(run("kubectl get --output json", kind))["items"]]


def issue_certificates():
    """Fill the Secret of each Certificate, and leave the authority in ca.crt."""
    run(f"{NEW_CERTIFICATE} -keyout ca.key -out ca.crt -subj /CN=authority")
    for spec in specs("Certificate"):
        names = ",".join(f"DNS:{name}" for name in spec["dnsNames"])
        usages = ",".join(USAGES[usage] for usage in spec["usages"] if usage in USAGES)
        run(f"""{NEW_CERTIFICATE} -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt
            -subj /CN=server -addext basicConstraints=CA:FALSE
            -addext subjectAltName={names} -addext extendedKeyUsage={usages}""")
        run("kubectl create secret generic --from-file tls.crt,tls.key,ca.crt", spec["secretName"])
