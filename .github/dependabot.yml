# Actions are pinned by commit. Dependabot proposes updates to the pins.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
