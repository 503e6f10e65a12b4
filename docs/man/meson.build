# Manual pages; holdfast.conf(5) is printed by the server from the rows that it checks the file with.
scdoc = find_program('scdoc')

conf_source = custom_target(
  'holdfast.conf.5.scd',
  output: 'holdfast.conf.5.scd',
  command: [holdfastd, '--manual'],
  capture: true,
)

manual_pages = []
foreach page, source : {
  'holdfastd.8': files('holdfastd.8.scd'),
  'holdfastctl.8': files('holdfastctl.8.scd'),
  'holdfast.conf.5': conf_source,
}
  manual_pages += custom_target(
    page,
    input: source,
    output: page,
    command: scdoc,
    feed: true,
    capture: true,
    install: true,
    install_dir: get_option('mandir') / 'man' + page.substring(-1),
  )
endforeach
