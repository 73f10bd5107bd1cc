name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write # to create the release

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the version comes from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release takes nothing from earlier runs

      # VERSION keeps its number until the next release, so only the changelog tells a release from the commits after it.
      - name: Check the tag
        run: |
          version=${GITHUB_REF_NAME#v}
          number=${version%%-*}
          if [ "$number" != "$(cat VERSION)" ]; then
            echo "The tag is $GITHUB_REF_NAME, but the file VERSION says $(cat VERSION). See Release in CONTRIBUTING.md." >&2
            exit 1
          fi

          section=$(awk '$1 == "##" { print $2; exit }' CHANGELOG.md)
          if [ "$number" != "$section" ]; then
            echo "The tag is $GITHUB_REF_NAME, but the changelog's first section is $section. See Release in CONTRIBUTING.md." >&2
            exit 1
          fi

      - run: make dist-check

      # A commit can have a candidate's tag too, so the version is not left to git.
      - run: make dist VERSION="${GITHUB_REF_NAME#v}"

      # The release exists already if it was made in the browser, or if an earlier run failed halfway. Its files are never
      # replaced, since users may have them. They must equal this build's, or SHA256SUMS would not hold for them.
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$GITHUB_REF_NAME
          files=(dist/sekali_* dist/SHA256SUMS)

          if attached=$(gh release view "$tag" --json assets --jq '.assets[].name'); then
            missing=()
            for file in "${files[@]}"; do
              name=${file#dist/}
              if ! grep -qxF "$name" <<<"$attached"; then
                missing+=("$file")
                continue
              fi

              gh release download "$tag" --pattern "$name" --dir "$RUNNER_TEMP"
              if ! cmp "$file" "$RUNNER_TEMP/$name"; then
                echo "The release has $name from another build. Delete that file if this is a draft, or else tag a new version." >&2
                exit 1
              fi
            done

            if [ ${#missing[@]} -gt 0 ]; then gh release upload "$tag" "${missing[@]}"; fi

            # A cancelled run leaves a draft, but so does someone who is still writing the notes.
            if [ "$(gh release view "$tag" --json isDraft --jq .isDraft)" = true ]; then
              echo "::warning::The release is a draft. To publish it, run: gh release edit $tag --draft=false"
            fi
            exit
          fi

          changelog=$GITHUB_SERVER_URL/$GH_REPO/blob/$tag/CHANGELOG.md
          flags=(--verify-tag --title "sekali ${tag#v}" --notes "Read the [changelog]($changelog) before you upgrade.")
          if [[ $tag == *-* ]]; then flags+=(--prerelease); fi
          gh release create "$tag" "${flags[@]}" "${files[@]}"
