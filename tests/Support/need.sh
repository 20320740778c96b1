# Sourced by other scripts: what all suites share. Above all, it finds required programs, and installs their Debian packages.

# The exit code of a suite that this machine cannot run, as in Automake.
cannot_run_status=77

# What the suites remember from one run to the next.
state_folder=${XDG_STATE_HOME:-$HOME/.local/state}/distdb-tests

# What the tests in tests/Full and the native build run, as arguments for "need".
full_test_programs=(sqlite3=sqlite3 curl=curl jq=jq openssl=openssl dnsmasq=dnsmasq-base nginx=nginx-light gcc=build-essential
  haproxy=haproxy python3=python3 promtool=prometheus)

# Ends a suite without a result.
cannot_run() { # reason
  echo "$1" >&2
  exit "$cannot_run_status"
}

format_duration() { # seconds
  printf '%d:%02d' $(($1 / 60)) $(($1 % 60))
}

has() { # program...
  local program
  for program in "$@"; do
    PATH=$PATH:/usr/sbin:/sbin command -v "$program" >/dev/null || compgen -G "/usr/lib/postgresql/*/bin/$program" >/dev/null || return
  done
}

has_npm() {
  has node npm && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)'
}

# Installs the packages of missing programs if INSTALL_PACKAGES is set, as root or with sudo if that needs no password. Otherwise prints the
# command, and fails.
need() { # program=debian-package...
  local pair server missing=() as_root=()
  for pair in "$@"; do
    has "${pair%%=*}" || missing+=("${pair#*=}")
  done
  ((${#missing[@]} > 0)) || return 0
  ((EUID == 0)) || as_root=(sudo -n)
  if [[ -n ${INSTALL_PACKAGES:-} ]] && has apt-get && "${as_root[@]}" true 2>/dev/null; then
    echo "Installing the Debian packages ${missing[*]} ..."
    # An unrelated package source may be unreachable, so only the installation decides.
    "${as_root[@]}" apt-get update -qq || true
    # Another suite may be installing its own packages.
    if "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -y -qq --no-install-recommends \
      "${missing[@]}" >/dev/null; then
      # The tests need only the programs of these packages, but they also start servers.
      for server in prometheus postgresql nginx-light haproxy; do
        [[ " ${missing[*]} " != *" $server "* || ! -d /run/systemd/system ]] || "${as_root[@]}" systemctl disable --now "${server%-light}"
      done
      return 0
    fi
  fi
  echo "Some tests require more packages. To install them, run as root: apt-get install --no-install-recommends ${missing[*]}" >&2
  return "$cannot_run_status"
}

# The browser for tests. Prefers the headless shell, which needs much less processor time than the whole browser.
find_chromium() {
  echo "${CHROMIUM:-$(command -v chromium-headless-shell || command -v chromium || echo chromium-headless-shell)}"
}

# Sets CHROMIUM to the browser's path.
need_chromium() {
  need "$(find_chromium)=chromium-headless-shell"
  CHROMIUM=$(command -v "$(find_chromium)")
  export CHROMIUM
}

# Installs programs that Debian 12 lacks from conda-forge, unless an earlier run has done so, and adds them to the PATH.
need_conda_packages() { # folder-name package...
  local prefix=${XDG_CACHE_HOME:-$HOME/.cache}/$1
  if [[ ! -e $prefix/installed ]]; then
    has micromamba || cannot_run "This suite requires ${*:2}, or micromamba to install that."
    rm -rf "$prefix"
    micromamba create -q -y -p "$prefix" -c conda-forge "${@:2}"
    touch "$prefix/installed"
  fi
  PATH=$prefix/bin:$PATH
}

need_npm() {
  has_npm || cannot_run "$0 requires npm with Node.js 26 or newer."
}

# Installs the npm packages of a folder, unless they are up to date. npm writes its own lock file last.
need_npm_packages() { # folder
  need_npm
  [[ $1/node_modules/.package-lock.json -nt $1/package-lock.json ]] || (cd "$1" && npm ci --silent --no-fund --no-audit --ignore-scripts)
}
