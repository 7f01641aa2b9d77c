#!/usr/bin/env bash
# Copies a client, with all that its build and its tests read, to the same paths below a folder: copy.sh CLIENT FOLDER
set -euo pipefail
folder="$(realpath "${2:?usage: copy.sh CLIENT FOLDER}")"
cd "$(dirname "$0")/../.."
git ls-files -z --cached --others --exclude-standard -- "clients/$1" clients/scripts vectors 'LICENSE-*' |
  tar --create --null --ignore-failed-read --files-from=- | tar --extract --directory="$folder"
