# Sourced by other scripts: finds free ports.

# Prints the first of some consecutive free ports in the scripts' range (docs/testing.md).
free_port() { # count, by default 3
  local port i
  while true; do
    port=$((11000 + RANDOM % 3990))
    for ((i = 0; i < ${1:-3}; i++)); do
      ! (exec 3<>"/dev/tcp/127.0.0.1/$((port + i))") 2>/dev/null || continue 2
    done
    echo "$port"
    return
  done
}

# Exports free ports for the pages and the nodes of samples/todo.
export_todo_ports() {
  TODO_PORT=$(free_port)
  TODO_NODE_PORT=$TODO_PORT
  while ((TODO_NODE_PORT > TODO_PORT - 3 && TODO_NODE_PORT < TODO_PORT + 3)); do
    TODO_NODE_PORT=$(free_port)
  done
  export TODO_PORT TODO_NODE_PORT
}
