contacts:
  - {kind: ntfy, options: {topic: ann}}
