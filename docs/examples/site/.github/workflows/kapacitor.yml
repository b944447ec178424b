# Shows what each pull request does to pages, and applies it once it is merged.
# The runner needs the program kapacitor, and must reach the variable KAPACITOR_URL.
# Keep CI_TOKEN and the keys of your services in the environment "production", which only the branch main may use.
name: Kapacitor

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

env:
  KAPACITOR_URL: ${{ vars.KAPACITOR_URL }}

jobs:
  plan:
    if: github.event_name == 'pull_request'
    runs-on: self-hosted
    env:
      KAPACITOR_TOKEN: ${{ secrets.REVIEW_TOKEN }}
    steps:
      - uses: actions/checkout@v5
      - run: kapacitor check -strict .
      - run: test -z "$(find . -name '*.test.y*ml')" || kapacitor test .
      - run: kapacitor apply -plan -prune -markdown . >>"$GITHUB_STEP_SUMMARY"

  apply:
    if: github.event_name == 'push'
    runs-on: self-hosted
    environment: production
    concurrency: apply
    env:
      KAPACITOR_TOKEN: ${{ secrets.CI_TOKEN }}
    steps:
      - uses: actions/checkout@v5
      - run: kapacitor apply -prune -note "$GITHUB_SHA" .
