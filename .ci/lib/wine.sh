# shellcheck shell=bash
# Sourced by .ci/checks/platforms.sh and .ci/install/windows.sh. Chooses a Windows of their own, without .NET and a browser.
export WINEPREFIX="$CI_TOOLS/wine" WINEDEBUG=-all WINEDLLOVERRIDES="mscoree=;mshtml=;winemenubuilder.exe="
