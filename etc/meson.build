install_data('holdfast.conf', install_dir: get_option('datadir') / 'holdfast')
install_data('certbot-hook', 'get-certificate', install_dir: get_option('datadir') / 'holdfast', install_mode: 'rwxr-xr-x')
configure_file(
  input: 'holdfast.service.in',
  output: 'holdfast.service',
  configuration: {'sbindir': get_option('prefix') / get_option('sbindir')},
  install_dir: get_option('prefix') / 'lib/systemd/system',
)
configure_file(
  input: 'holdfast-certificate.service.in',
  output: 'holdfast-certificate.service',
  configuration: {'datadir': get_option('prefix') / get_option('datadir')},
  install_dir: get_option('prefix') / 'lib/systemd/system',
)
install_data('holdfast-certificate.timer', install_dir: get_option('prefix') / 'lib/systemd/system')
install_subdir('webmail', install_dir: get_option('datadir') / 'holdfast')
install_subdir('calendars', install_dir: get_option('datadir') / 'holdfast')
install_subdir('lua', install_dir: get_option('datadir') / 'holdfast')
