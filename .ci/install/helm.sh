#!/usr/bin/env bash
# Two versions of Helm, the control plane of Kubernetes, and the tools of the tests of the chart.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian iproute2 openssl
program node nodejs
conda_forge helm/current etcd=3.4.16 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 kubernetes-server=1.34.3
conda_forge helm/previous kubernetes-helm=3.19.0
ln -sf ../../previous/bin/helm "$CI_TOOLS/helm/current/bin/helm3"
"$(dirname "$0")/kubernetes-schemas.sh"
