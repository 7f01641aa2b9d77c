#!/usr/bin/env bash
# The schemas of Kubernetes and of two operators, with pytest and ruff. The chart and the deployment page are tested with them.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

pypi kubernetes-schemas kubernetes-validate==1.37.0 pydantic==2.14.4 pytest==9.2.0 pyyaml==6.0.5 ruff==0.17.9 \
  cloudcoil==0.7.1 cloudcoil.models.cert-manager==1.21.1.1 cloudcoil.models.prometheus-operator==0.93.1.1
