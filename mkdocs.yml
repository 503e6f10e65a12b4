# The manual as a site. The navigation comes from docs/README.md.
site_name: Holdfast
site_dir: build-site
use_directory_urls: false
strict: true
exclude_docs: |
  /man/
theme:
  name: readthedocs
  highlightjs: false  # it would be loaded from another server
extra_css: [site.css]
hooks: [tools/site_hooks.py]
markdown_extensions:
  - sane_lists
  - toc: {permalink: true}
not_in_nav: |
  /decisions/0*
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
