#!/bin/bash
# Runs on the emulated machine. Each line from the serial port is a script, and is answered with its exit code and its output.
# Both texts are in Base64.
exec <>/dev/ttyS1 >&0
stty raw -echo
echo ready
while read -r script; do
  base64 --decode <<<"$script" >/run/step
  sh -e /run/step </dev/null >/run/step-output 2>&1
  echo "$? $(base64 --wrap=0 /run/step-output)"
done
