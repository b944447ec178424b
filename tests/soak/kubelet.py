"""Plays the kubelet and the name server for kubernetes.py: runs the pods that the API server lists, and reports their status."""
import base64
import json
import shutil
import threading

from cluster import Failed
from played_pods import NAMESPACE, Node, Pod
from volumes import publish


class Kubelet(Node):
    """A context manager with a thread. `request(method, path, body)` calls the API server."""

    def __init__(self, build, request):
        super().__init__(build)
        self.request, self.by_uid, self.claims, self.published, self.reported = request, {}, {}, {}, {}
        self.ends, self.error = threading.Event(), None
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.thread.join()
        print(self.read_job_logs())
        self.close()
        if self.error:
            raise self.error

    def read(self, group, path):
        status, body, _ = self.request('GET', f'{group}/namespaces/{NAMESPACE}/{path}')
        if status != 200:
            raise Failed(f'GET {path}: {status} {body}')
        return json.loads(body)

    def read_secret(self, name):
        return {key: base64.b64decode(value).decode() for key, value in self.read('/api/v1', f'secrets/{name}')['data'].items()}

    def list_members(self):
        return sorted((pod for pod in self.pods if 'readinessProbe' in pod.container), key=lambda pod: pod.name)

    def read_job_logs(self):
        return ''.join(f'--- {log.name}\n{log.read_text()}' for log in sorted(self.folder.glob('*-apply-*.log'), key=lambda log: log.stat().st_mtime))

    def run(self):
        try:
            while not self.ends.wait(0.5):
                self.follow_pods()
        except Exception as error:
            print('the kubelet has failed:', error, flush=True)
            self.error = error

    def follow_pods(self):
        # No pod is bound to a node, so the API server deletes one without waiting for its end.
        listed = {item['metadata']['uid']: item for item in self.read('/api/v1', 'pods')['items'] if 'deletionTimestamp' not in item['metadata']}
        for uid in self.by_uid.keys() - listed.keys():
            pod = self.by_uid.pop(uid)
            self.pods = list(self.by_uid.values())
            pod.stop() if pod.spec['restartPolicy'] == 'Always' else pod.remove()
        for uid, item in listed.items():
            sources = {volume['name']: self.provide_volume(uid, volume) for volume in item['spec']['volumes']}
            if uid not in self.by_uid:
                self.by_uid[uid] = self.start_pod(item, sources)
                self.pods = list(self.by_uid.values())
            self.report_status(uid, self.by_uid[uid])
        ready = [pod for uid, pod in self.by_uid.items() if self.reported.get(uid) == ('Running', True)]
        self.publish('kapacitor-members', ''.join(f'{pod.address} kapacitor.{NAMESPACE}.svc\n' for pod in ready))

    def provide_volume(self, uid, volume):
        """Returns the folder of a volume. That of a Secret follows its changes, and any other is empty and writable."""
        folder = self.folder / f'{uid}-{volume["name"]}'
        if 'secret' in volume:
            data = self.read_secret(volume['secret']['secretName'])
            items = volume['secret'].get('items') or [{'key': key, 'path': key} for key in data]
            files = {item['path']: data[item['key']] for item in items if item['key'] in data}
            if self.published.get(folder) != files:
                publish(folder, files)
                self.published[folder] = files
        elif not folder.exists():
            folder.mkdir()
            folder.chmod(0o777)
        return folder

    def start_pod(self, item, sources):
        name = item['metadata']['name']
        for volume in item['spec']['volumes']:
            if 'persistentVolumeClaim' in volume:
                claim = self.read('/api/v1', f'persistentvolumeclaims/{volume["persistentVolumeClaim"]["claimName"]}')['metadata']['uid']
                if self.claims.get(name, claim) != claim:
                    shutil.rmtree(self.folder / name)
                self.claims[name] = claim
        pod = Pod(self, name, item['spec'], sources)
        pod.start()
        return pod

    def report_status(self, uid, pod):
        if pod.spec['restartPolicy'] == 'Always':
            status = 'Running', pod.is_ready()
        else:
            status = {None: 'Running', 0: 'Succeeded'}.get(pod.process.poll(), 'Failed'), False
        if self.reported.get(uid) != status:
            conditions = [{'type': 'Ready', 'status': str(status[1])}]
            self.request('PATCH', f'/api/v1/namespaces/{NAMESPACE}/pods/{pod.name}/status',
                         {'metadata': {'uid': uid}, 'status': {'phase': status[0], 'conditions': conditions}})
            self.reported[uid] = status
