# docs/releasing.md describes these jobs, and the settings that the repository needs.
name: CI

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
  schedule:
    - cron: "17 4 * * MON"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  quickstart:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: cargo dev quickstart

  # Tests the commands of tenants on the real systems, as far as they need no server.
  systems:
    if: github.event_name != 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        system: [macos-15, windows-2022, ubuntu-24.04-arm]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: cargo build --locked && cargo test --locked --package souverain-system
        env: { AWS_LC_SYS_PREBUILT_NASM: "1" }
      - run: tests/smoke target/debug/souverain

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: tests/tools/run cargo-deny --locked check --config tests/tools/deny.toml

  tests:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: rust:1.95.0-bookworm
      # Tests make namespaces, mount file systems and boot a system. The volumes let the container that they build use overlays.
      options: --privileged --init --shm-size 2g --volume /var/tmp --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 20 }
      - uses: actions/setup-go@v7
        with: { go-version: "1.26", cache: false }
      - run: |
          git config --global --add safe.directory '*'
          rustup component add clippy rustfmt
      - run: .ci/run
      - name: Measure the coverage
        if: github.ref == 'refs/heads/main'
        run: |
          ./tests/coverage | tee -a "$GITHUB_STEP_SUMMARY"
          cp -r target/coverage/html target/site/coverage
          cp target/coverage/lcov.info target/site/coverage
      - uses: actions/upload-pages-artifact@v5
        if: github.ref == 'refs/heads/main'
        with: { path: target/site }

  long:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.95.0-bookworm
      options: --privileged --init --shm-size 2g --volume /var/tmp --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 20 }
      - uses: actions/setup-go@v7
        with: { go-version: "1.26", cache: false }
      - run: git config --global --add safe.directory '*'
      - name: Run the long tests, with ten other lives each time
        run: LIFE_SEEDS=$((GITHUB_RUN_NUMBER * 10))..$((GITHUB_RUN_NUMBER * 10 + 10)) ./tests/run long

  site:
    if: github.ref == 'refs/heads/main'
    needs: tests
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      id-token: write
      pages: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5

  # This job runs the build scripts of all dependencies, so it has no right to sign or publish.
  packages:
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    outputs:
      digest: ${{ steps.digest.outputs.digest }}
    container:
      image: rust:1.95.0-bookworm
      options: --privileged --init --volume /var/tmp
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 20 }
      - name: Install the tools for the test
        run: |
          git config --global --add safe.directory '*'
          apt-get update
          apt-get install -y --no-install-recommends buildah mmdebstrap podman runc systemd-container
      - run: cli/packaging/build
      - name: Compare the tag with the version, and extract its notes
        run: |
          test "$(target/dist/souverain --version)" = "souverain ${GITHUB_REF_NAME#v}"
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { within = $2 == version; next } within' CHANGELOG.md |
            sed "s#](docs/#]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/#g" > target/notes.md
          test -s target/notes.md
      - run: cli/packaging/test target/packages
      - run: cli/packaging/reproduce
      - id: digest
        run: cd target && echo "digest=$(LC_ALL=C && sha256sum notes.md packages/* | sha256sum)" >> "$GITHUB_OUTPUT"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: |
            target/packages
            target/notes.md

  release:
    needs: [quickstart, systems, dependencies, tests, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with: { name: release }
      - name: Check that no other job has replaced the files
        env:
          DIGEST: ${{ needs.packages.outputs.digest }}
        run: test "$(LC_ALL=C && sha256sum notes.md packages/* | sha256sum)" = "$DIGEST"
      - name: Sign all files with Sigstore
        id: sign
        uses: actions/attest-build-provenance@v4
        with: { subject-path: packages/* }
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          SIGNATURE: ${{ steps.sign.outputs.bundle-path }}
        run: |
          cp "$SIGNATURE" packages/provenance.sigstore.json
          gh release create "$GITHUB_REF_NAME" packages/* --repo "$GITHUB_REPOSITORY" --verify-tag --notes-file notes.md
      - name: Check the files under their published names
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --dir published
          cd published && sha256sum --check SHA256SUMS
