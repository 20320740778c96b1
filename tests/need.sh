# Sourced by other scripts: checks for required programs and packages.

# If programs are missing, fails and prints the command that installs them. With INSTALL_PACKAGES, as in CI, installs them.
need() { # program=debian-package...
  local pair missing=()
  for pair in "$@"; do
    PATH=$PATH:/usr/sbin:/sbin command -v "${pair%%=*}" >/dev/null || missing+=("${pair#*=}")
  done
  ((${#missing[@]} > 0)) || return 0
  if [[ -n ${INSTALL_PACKAGES:-} ]]; then
    echo "Installing ${missing[*]} ..."
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  else
    echo "$0 requires more packages. Run: apt-get install --no-install-recommends ${missing[*]}" >&2
    exit 1
  fi
}

# Sets CHROMIUM to the browser for tests. Prefers the headless shell, which needs much less processor time than the whole browser.
need_chromium() {
  CHROMIUM=${CHROMIUM:-$(command -v chromium-headless-shell || command -v chromium || echo chromium-headless-shell)}
  need "$CHROMIUM=chromium-headless-shell"
  CHROMIUM=$(command -v "$CHROMIUM")
  export CHROMIUM
}

# Installs the npm packages of a folder, unless they are up to date. npm writes its own lock file last.
need_npm_packages() { # folder
  [[ $1/node_modules/.package-lock.json -nt $1/package-lock.json ]] || (cd "$1" && npm ci --silent --no-fund --no-audit --ignore-scripts)
}
