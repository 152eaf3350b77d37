# The manifests under test/ are left out: they pin the clients with which compatibility is tested.
# So is clients/python, whose lower bounds must match its stubs.
# The cooldown leaves time for a compromised release to be withdrawn.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /site, /examples/typescript]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: gomod
    directories:
      - /clients/go
      - /examples/go
      - /examples/shop/writer
      - /packages/tools/bench/src/libraries/go
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: docker
    directories: [/deploy]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    ignore:
      - { dependency-name: node, update-types: ['version-update:semver-major'] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      compatible: { update-types: [minor, patch] }
