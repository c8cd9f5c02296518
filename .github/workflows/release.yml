# For a tag, runs ".ci/run release", and attaches the files that it has built to a draft, which a maintainer publishes.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

jobs:
  build:
    permissions:
      contents: read
    uses: ./.github/workflows/step.yml
    with:
      step: release
      keep: build/release

  # Only this job may write, and it runs no code of the repository.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: files
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "hookonce ${GITHUB_REF_NAME#v}" files/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
