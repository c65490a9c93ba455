# The .rpm, from the tree that pack.sh has laid out. Its programs are stripped already.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

Name: skald
Version: %{skald_version}
Release: %{skald_revision}
Summary: Log server that speaks Loki's API
License: Apache-2.0
Requires: ca-certificates
Requires(post): /usr/sbin/useradd

%description
The server skald as a systemd service, and its command line tool skaldctl.

%install
cp -a "%{skald_tree}/." "%{buildroot}"

%post -f %{_sourcedir}/after-install.sh

%preun -f %{_sourcedir}/before-removal.sh

%files
/usr/bin/skald
/usr/bin/skald-*
/usr/bin/skaldctl
/usr/lib/systemd/system/skald.service
/usr/share/doc/skald
%dir %verify(not group mode) /etc/skald
%config(noreplace) /etc/skald/skald.yaml
