# The .deb and the .rpm; dist.sh runs nfpm in the directory of a tarball.
# /var/lib/sekali is deliberately not listed: no package manager owns it, so none removes it.
name: sekali
arch: ${PACKAGE_ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: database
priority: optional
maintainer: The sekali maintainers
license: Apache-2.0
description: |-
  Kafka-protocol storage daemon with exactly-once guarantees
  One static binary: the daemon, client commands, backup and offline repair.
contents:
  - {src: sekali, dst: /usr/bin/sekali}
  - {src: sekali.service, dst: /usr/lib/systemd/system/sekali.service}
  - {src: sekali-mirror@.service, dst: /usr/lib/systemd/system/sekali-mirror@.service}
  - {dst: /etc/sekali, type: dir, file_info: {mode: 0755}}
  - src: server.properties
    dst: /etc/sekali/server.properties
    type: config|noreplace
    file_info: {mode: 0640, owner: root, group: sekali}
  - {src: completions/sekali.bash, dst: /usr/share/bash-completion/completions/sekali}
  - {src: completions/sekali.fish, dst: /usr/share/fish/vendor_completions.d/sekali.fish}
  - {src: completions/_sekali, dst: /usr/share/zsh/vendor-completions/_sekali, packager: deb}
  - {src: completions/_sekali, dst: /usr/share/zsh/site-functions/_sekali, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/sekali/copyright, packager: deb}
  - {src: LICENSE, dst: /usr/share/licenses/sekali/LICENSE, type: license, packager: rpm}
  - {src: THIRD-PARTY-LICENSES, dst: /usr/share/doc/sekali/THIRD-PARTY-LICENSES}
  - {src: README.md, dst: /usr/share/doc/sekali/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/sekali/CHANGELOG.md}
  - {src: docs, dst: /usr/share/doc/sekali/docs, type: tree}
scripts:
  preinstall: ../scripts/preinstall.sh
  postinstall: ../scripts/postinstall.sh
  preremove: ../scripts/preremove.sh
  postremove: ../scripts/postremove.sh
deb:
  predepends: [passwd]
rpm:
  buildhost: localhost
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
