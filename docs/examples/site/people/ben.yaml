contacts:
  - {kind: ntfy, options: {topic: ben}}
