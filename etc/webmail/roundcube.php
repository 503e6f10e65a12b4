<?php
// Roundcube's settings for Holdfast on this machine. Lines after the include in config.inc.php override them.
$config['imap_host'] = 'ssl://127.0.0.1:993';
$config['smtp_host'] = 'ssl://127.0.0.1:465';
$config['managesieve_host'] = 'tls://127.0.0.1:4190';
// No certificate names the loopback address, and the traffic stays on the machine.
$config['imap_conn_options'] = $config['smtp_conn_options'] = $config['managesieve_conn_options'] =
    ['ssl' => ['verify_peer' => false, 'verify_peer_name' => false]];
// App passwords cannot pass SCRAM, which Holdfast offers with password.offer_scram.
$config['imap_auth_type'] = $config['smtp_auth_type'] = $config['managesieve_auth_type'] = 'PLAIN';
// Roundcube's own limit lets a stranger lock a user out. Holdfast's knows the user's addresses.
$config['login_rate_limit'] = 0;
$config['managesieve_vacation'] = 1;
$config['plugins'] = array_unique([...$config['plugins'], 'managesieve', 'holdfast']);
