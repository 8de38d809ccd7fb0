# Builds the files of a release for a tag such as v1.2.3, and attaches them to a draft of that release.
# It does not run `.ci/extended all`, which needs root on Debian and must pass before the tag is pushed.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - name: Compare the tag with the version
        run: |
          if ! grep -qxF "const version = \"${GITHUB_REF_NAME#v}\"" cmd/kissvdb/commands/version.go; then
            echo "The tag $GITHUB_REF_NAME differs from the version in cmd/kissvdb/commands/version.go." >&2
            exit 1
          fi
      - name: Build
        run: bash .ci/release dist linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
      - name: Attach the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if ! gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "Read the [changelog]($changelog) before you upgrade."
          fi
          gh release upload "$GITHUB_REF_NAME" --clobber dist/*
