# Builds all packages for a version tag such as v0.7.0, and attaches them to a draft release, which a maintainer then publishes.
# It needs no account or secret other than the repository's own token.
# Not yet run on GitHub; only checked with actionlint.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    # The native executable needs at least the C library that it was linked with, so it is built on the oldest supported system.
    container: buildpack-deps:bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: |
          git config --global --add safe.directory "$PWD"
          apt-get update && apt-get install -y --no-install-recommends zip
      - name: Check that the tag matches the version
        run: test "$GITHUB_REF_NAME" = "v$(dotnet msbuild DistDb.csproj -getProperty:Version)"
      - run: packaging/build.sh
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: artifacts/packages

  image:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - name: Build the container image, and save it for "docker load"
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f packaging/Dockerfile -t "distdb:$version" .
          docker run --rm "distdb:$version" --version
          docker save -o "distdb-$version-image-linux-x64.tar" "distdb:$version"
          gzip "distdb-$version-image-linux-x64.tar"
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: distdb-*.tar.gz

  release:
    needs: [build, image]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Add the image to the checksums
        run: |
          sha256sum -- *-image-* >>SHA256SUMS
          sha256sum --check SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --draft --verify-tag --title "DistDb ${GITHUB_REF_NAME#v}" \
            --notes "Read the changelog before you upgrade: $GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md"
