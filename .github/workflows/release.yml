name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      # The packages are built in namespaces of their own.
      options: --privileged --init
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git python3
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2 # which installs Helm
        with:
          init-shell: none
      - run: tools/make-release --tag "$GITHUB_REF_NAME" build-release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build-release

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - name: Publish the image
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker build -f deploy/Containerfile -t "$image" --build-arg "SOURCE_COMMIT=$(git rev-parse HEAD)" .
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: build-release
      - name: Publish the files
        run: |
          page=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/guides/upgrade.md
          gh release create "$GITHUB_REF_NAME" build-release/* --verify-tag --title "Holdfast ${GITHUB_REF_NAME#v}" \
            --notes "Read [Upgrading]($page) before you install it over an earlier release."
