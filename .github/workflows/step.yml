# Runs one step of .ci/run as root on a bare Debian. The step installs the Debian packages that it needs.
name: Step

on:
  workflow_call:
    inputs:
      step:
        description: The step of .ci/run
        required: true
        type: string
      keep:
        description: A directory to keep, as an artifact with the step's name
        type: string

permissions:
  contents: read

jobs:
  run:
    name: ${{ inputs.step }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The tests create namespaces and mounts, and wait for orphaned processes to be reaped.
      options: --privileged --init --shm-size=2g
    env:
      LANG: C.UTF-8
    steps:
      # Without git, the checkout would be a download without history.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
          persist-credentials: false
      # The workspace belongs to the runner's user.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # Debian 12 has no micromamba, and its GCC and Node are older than the checks require.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # With --sysroot=/, conda-forge's GCC uses Debian's headers and libraries. Its specs file would write its directory
      # into every program, and the sanitizers need its own run-time libraries.
      - run: |
          micromamba create -q -y -p /opt/gcc-16 --override-channels -c conda-forge gcc_impl_linux-64=16
          rm /opt/gcc-16/lib/gcc/*/*/specs
          echo /opt/gcc-16/lib >/etc/ld.so.conf.d/gcc-16.conf && ldconfig
          printf '#!/bin/sh\nexec /opt/gcc-16/bin/x86_64-conda-linux-gnu-gcc --sysroot=/ "$@"\n' | install /dev/stdin /usr/local/bin/gcc
          ln -s gcc /usr/local/bin/cc
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The tests of the services give them the system's usual PATH, which lacks the directory of setup-node.
      - run: ln -s "$(command -v node)" "$(command -v npm)" "$(command -v npx)" /usr/local/bin/
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ inputs.step }}
      - if: inputs.keep
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.step }}
          path: ${{ inputs.keep }}
          if-no-files-found: error
