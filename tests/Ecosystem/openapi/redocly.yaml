extends: [recommended]
rules:
  # Some routes have no 4xx responses.
  operation-4xx-response: off
