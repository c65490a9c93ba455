# A tag such as v1.2.3 makes a release. The logic is in deploy/release/; see "Release job" in CONTRIBUTING.md.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: release-${{ github.ref }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: deploy/release/check-tag.sh "$GITHUB_REF_NAME"
      - run: deploy/release/toolchain.sh
      - run: deploy/release/audit.sh
      # The script needs Debian's licence texts, which macOS lacks.
      - run: deploy/release/notices.sh macos > NOTICES
      - uses: actions/upload-artifact@v6
        with: {name: notices, path: NOTICES, if-no-files-found: error}

  linux:
    needs: check
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: sudo apt-get update
      - run: sudo apt-get install --yes binutils rpm debootstrap debian-archive-keyring systemd-container buildah iproute2
      - run: deploy/release/build-on-debian.sh
      - run: sudo deploy/release/release.sh target/release
      - uses: actions/upload-artifact@v6
        with: {name: "packages-${{ matrix.runner }}", path: target/packages, if-no-files-found: error}

  macos:
    needs: check
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: deploy/release/toolchain.sh
      - run: cargo build --release --locked
      - uses: actions/download-artifact@v7
        with: {name: notices, path: target/release}
      - run: deploy/release/pack-macos.sh target/release target/packages
      - uses: actions/upload-artifact@v6
        with: {name: "packages-${{ matrix.runner }}", path: target/packages, if-no-files-found: error}

  publish:
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY: ${{ vars.REGISTRY || format('ghcr.io/{0}', github.repository_owner) }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v7
        with: {pattern: "packages-*", path: target/builds}
      - run: deploy/release/assemble.sh target/assets target/builds/*
      - run: deploy/release/publish.sh target/assets
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
