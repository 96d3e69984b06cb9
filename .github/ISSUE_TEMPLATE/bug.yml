name: Bug report
description: The client does something wrong. For a vulnerability, follow SECURITY.md instead.
body:
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
      description: Say whether messages were lost, repeated or held up.
    validations:
      required: true
  - type: textarea
    id: program
    attributes:
      label: A program that shows it
      description: If you have none, give the producer's and the consumer's options.
      render: typescript
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Name those of effect-pulsar, Effect, Node and Pulsar.
    validations:
      required: true
  - type: input
    id: cluster
    attributes:
      label: The way to the brokers
      description: Mention TLS, a proxy, a listener, and other clients on the topic.
  - type: textarea
    id: log
    attributes:
      label: Errors and warnings
      description: Include each line that has a pulsar_code. Remove tokens and private data.
      render: text
