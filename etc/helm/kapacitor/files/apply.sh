#!/bin/sh
# The job that follows each install, upgrade and rollback. templates/job.yaml sets its variables and mounts its files.
# It removes the members whose pods are gone for good, creates Prometheus' user, and applies the definitions.
set -eu
secret=/run/secrets/kapacitor
input=/run/kapacitor/definitions
work=/run/kapacitor/work

# A password may have any character, so all of its bytes are percent-encoded.
password=$(printf %s "$(cat $secret/admin-password)" | od -An -v -tx1 | tr -d ' \n' | sed 's/../%&/g')
export KAPACITOR_URL="$SCHEME://admin:$password@$SERVICE"
[ ! -s /run/secrets/kapacitor-tls/ca.crt ] || export SSL_CERT_FILE=/run/secrets/kapacitor-tls/ca.crt

until kapacitor member list >"$work/members"; do
    echo "waiting until a member is ready and accepts the password of admin"
    sleep 5
done

# The third column is the RPC address, such as kapacitor-3.kapacitor-members.monitoring.svc:9091.
awk -v name="$STATEFUL_SET" -v replicas="$REPLICAS" -v domain="$MEMBER_DOMAIN" '{
    ordinal = substr($3, length(name) + 2) + 0
    if (ordinal >= replicas && $3 == name "-" ordinal "." domain ":9091") print $1
}' "$work/members" | while read -r id; do
    kapacitor member remove "$id"
done

if [ -s $secret/prometheus-password ]; then
    mkdir -p "$work/access/users"
    echo "{permissions: [post_alerts, read_api], password-file: $secret/prometheus-password}" \
        >"$work/access/users/$(cat $secret/prometheus-username).yaml"
    # The output lists all other definitions as missing, so it is shown only after a failure.
    kapacitor apply -secrets "$work/access" >"$work/log" || { cat "$work/log"; exit 1; }
fi

site=$work/site
if [ -e $input/alertmanager.yml ]; then
    status=0
    kapacitor convert $input/alertmanager.yml "$site" || status=$?
    if [ $status = 3 ] && [ "$ALLOW_LOST_SETTINGS" != true ]; then
        echo "Nothing was applied. To do without these settings, set apply.allowLostSettings."
        exit 3
    fi
    [ $status = 0 ] || [ $status = 3 ] || exit $status
    mkdir -p "$site/inhibitions" # Without the folder, the last inhibit rule would go on muting after its removal.
fi
for file in "$input"/*/*; do
    [ -e "$file" ] || continue
    copy=$site/${file#"$input"/}
    if [ -e "$copy" ]; then
        echo "Nothing was applied. alertmanagerConfig results in ${copy#"$site"/}, so give your file another name."
        exit 3
    fi
    install -D -m 600 "$file" "$copy"
done
[ -d "$site" ] || exit 0

[ "$PRUNE" != true ] || set -- -prune
if [ "$ALLOW_LOST_PAGES" != true ] && ! kapacitor apply -plan -fail-on-lost-pages "$@" "$site"; then
    echo "Nothing was applied. If alerts are meant to lose their pages, set apply.allowLostPages for one upgrade."
    exit 3
fi
kapacitor apply -secrets -note "$NOTE" "$@" "$site"
