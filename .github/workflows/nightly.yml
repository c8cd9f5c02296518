# The steps of ".ci/run release" and ".ci/run nightly", in parallel.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        step: [lint, gcc, long, guards, asan, newest, debian, files, archive, slow, analyze, matrix, trixie, testing, hosts, mutants, boot]
    uses: ./.github/workflows/step.yml
    with:
      step: ${{ matrix.step }}
