<?php
// Tells the IMAP server the browser's address before each login, for its limits and its journal.
class holdfast extends rcube_plugin
{
    public function init(): void
    {
        $this->add_hook('storage_connect', [$this, 'name_client']);
    }

    public function name_client(array $options): array
    {
        $options['preauth_ident'] = ['x-originating-ip' => rcube_utils::remote_addr()];
        // Holdfast believes the address only with this secret, which other programs cannot read.
        $file = rcube::get_instance()->config->get('holdfast_secret_file', '/etc/holdfast/webmail-secret');
        if (is_readable($file)) {
            $options['preauth_ident']['x-holdfast-secret'] = trim(file_get_contents($file));
        }
        return $options;
    }
}
