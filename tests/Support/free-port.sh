# Sourced by other scripts: finds free ports.

# Prints the first of three consecutive free ports in the scripts' range (docs/testing.md).
free_port() {
  local port i
  while true; do
    port=$((11000 + RANDOM % 3990))
    for i in 0 1 2; do
      ! (exec 3<>"/dev/tcp/127.0.0.1/$((port + i))") 2>/dev/null || continue 2
    done
    echo "$port"
    return
  done
}
