"""Scripts that give a booted Debian 12 the layout of Enterprise Linux 9: its paths, users, units and sudo. The programs stay Debian's."""

COMMON = r"""
systemctl disable --now "$1"; userdel www-data; rm /etc/debian_version
sed -i 's|secure_path=.*|secure_path=/sbin:/bin:/usr/sbin:/usr/bin|' /etc/sudoers
"""

# mod_buffer is installed but not loaded, and Apache reads every file in conf.d.
APACHE = "systemctl disable --now apache-htcacheclean" + COMMON + r"""
useradd --system --user-group apache
mv /usr/sbin/apache2 /usr/lib/httpd; rm -r /etc/apache2 /usr/sbin/a2* /usr/sbin/apache*ctl /lib/systemd/system/apache* /etc/init.d/apache*
printf '#!/bin/sh\nexec /usr/lib/httpd -d /etc/httpd -f conf/httpd.conf "$@"\n' >/usr/sbin/httpd; chmod +x /usr/sbin/httpd
mkdir -p /etc/httpd/conf /etc/httpd/conf.d /etc/httpd/conf.modules.d /var/log/httpd; ln -s /usr/lib/apache2/modules /etc/httpd/modules
load() { for name in "$@"; do echo "LoadModule ${name}_module modules/mod_$name.so"; done; }
load alias auth_basic authn_core authn_file authz_core authz_user dir env >/etc/httpd/conf.modules.d/00-base.conf
load mpm_event >/etc/httpd/conf.modules.d/00-mpm.conf
load proxy proxy_fcgi >/etc/httpd/conf.modules.d/00-proxy.conf
cat >/etc/httpd/conf/httpd.conf <<'END'
Listen 80
Include conf.modules.d/*.conf
User apache
Group apache
DefaultRuntimeDir /run
PidFile /run/httpd.pid
ErrorLog /var/log/httpd/error_log
DocumentRoot /var/www/html
<Directory />
    Require all denied
</Directory>
<Directory /var/www/html>
    Require all granted
</Directory>
IncludeOptional conf.d/*.conf
END
cat >/lib/systemd/system/httpd.service <<'END'
[Service]
ExecStart=/usr/sbin/httpd -DFOREGROUND
ExecReload=/usr/sbin/httpd -k graceful
KillSignal=SIGWINCH
KillMode=mixed
[Install]
WantedBy=multi-user.target
END
systemctl enable --now httpd
"""

# There are no directories for snippets or sites.
NGINX = COMMON + r"""
useradd --system --user-group nginx
rm -r /etc/nginx/snippets /etc/nginx/sites-* /etc/nginx/modules-*; mkdir /etc/nginx/default.d
cat >/etc/nginx/nginx.conf <<'END'
user nginx;
pid /run/nginx.pid;
events {}
http {
    include /etc/nginx/conf.d/*.conf;
    server {
        listen 80;
        server_name _;
        root /var/www/html;
        include /etc/nginx/default.d/*.conf;
    }
}
END
systemctl enable --now nginx
"""

# lighttpd reads only those files of conf.d that its configuration names.
LIGHTTPD = COMMON + r"""
useradd --system --user-group lighttpd
rm -r /etc/lighttpd/* /usr/sbin/lighty-* /usr/lib/tmpfiles.d/lighttpd*; mkdir /etc/lighttpd/conf.d /etc/lighttpd/vhosts.d
echo 'server.modules = ( "mod_access" )' >/etc/lighttpd/modules.conf
cat >/etc/lighttpd/lighttpd.conf <<'END'
var.conf_dir = "/etc/lighttpd"
include conf_dir + "/modules.conf"
server.port = 80
server.username = "lighttpd"
server.groupname = "lighttpd"
server.document-root = "/var/www/html"
server.pid-file = "/run/lighttpd.pid"
index-file.names += ( "index.html" )
END
systemctl enable --now lighttpd
"""
