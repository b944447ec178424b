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
    kapacitor apply "$work/access" >"$work/log" || { cat "$work/log"; exit 1; }
fi

# `apply` only warns of the settings that it cannot carry over, while `convert` has an exit code for them.
if [ -e $input/alertmanager.yml ] && [ "$ALLOW_LOST_SETTINGS" != true ] && ! kapacitor convert $input/alertmanager.yml "$work/trial"; then
    echo "Nothing was applied. To do without lost settings, set apply.allowLostSettings."
    exit 3
fi

# Pruning needs the folder of a kind, also after its last file is gone. The owner limits it to what this job has applied.
mkdir "$work/site"
cd "$work/site"
mkdir tasks templates rules handlers inhibitions silences heartbeats people schedules
cp -RL --no-preserve=mode "$input"/* .
rm apply.sh
echo "helm-$STATEFUL_SET" >owner.txt

[ "$PRUNE" != true ] || set -- -prune
[ "$ALLOW_LOST_PAGES" != true ] || set -- "$@" -allow-lost-pages
kapacitor apply -note "$NOTE" "$@" .
