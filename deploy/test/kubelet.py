"""Stands in for the scheduler and the kubelet, so that the chart's pods run without a container runtime.

Usage: kubelet.py WORK, as chart.sh calls it. A container is the real binary with the pod's arguments, variables, user
and volumes, in a copy of WORK/images/TAG. Pod sekali-N gets the network namespace hostN, and a job gets host3. While the
file WORK/down/POD exists, that pod's process is down.
"""

import base64
import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import threading
import time
import traceback
import urllib.request
from pathlib import Path

WORK = Path(sys.argv[1])
TRUST = ssl.create_default_context(cafile=WORK / "api/apiserver.crt")
TICK = 0.5


def api(path, method="GET", body=None):
    kind = "merge-patch+json" if method == "PATCH" else "json"
    request = urllib.request.Request(
        "https://127.0.0.1:6443/api/v1/namespaces/pay/" + path,
        data=body and json.dumps(body).encode(),
        headers={"Authorization": "Bearer test", "Content-Type": "application/" + kind},
        method=method,
    )
    with urllib.request.urlopen(request, context=TRUST) as response:
        return json.load(response)


def secret(name):
    return {key: base64.b64decode(value) for key, value in api("secrets/" + name)["data"].items()}


def files(source):
    """Returns the contents of a secret, config map or projected volume by file name."""
    if "projected" in source:
        return {name: data for part in source["projected"]["sources"] for name, data in files(part).items()}
    if "configMap" in source:
        return {key: text.encode() for key, text in api("configmaps/" + source["configMap"]["name"])["data"].items()}
    wanted = source["secret"]
    entries = secret(wanted.get("secretName") or wanted["name"])
    return {item["path"]: entries[item["key"]] for item in wanted["items"]} if "items" in wanted else entries


class Pod(threading.Thread):
    def __init__(self, pod):
        super().__init__()
        self.name, self.spec = pod["metadata"]["name"], pod["spec"]
        self.host = int(pod["metadata"]["labels"].get("apps.kubernetes.io/pod-index", 3))
        self.address = f"192.0.2.{10 + self.host}"
        self.root = WORK / "pods" / self.name
        self.deleted = threading.Event()
        self.reported = None

    def run(self):
        api(f"pods/{self.name}/binding", "POST", {"metadata": {"name": self.name}, "target": {"name": "machine"}})
        container = self.spec["containers"][0]
        image = WORK / "images" / container["image"].split(":")[1]
        if image.exists():
            shutil.copytree(image, self.root, copy_function=os.link)
            points = self.mount(container)
            if self.spec["restartPolicy"] == "Never":
                done = all(self.launch(c).wait() == 0 for c in self.spec.get("initContainers", []) + [container])
                self.report({"phase": "Succeeded" if done else "Failed"})
            else:
                self.serve(container)
            for point in points:
                subprocess.run(["umount", point], check=True)
            shutil.rmtree(self.root)
        if self.spec["restartPolicy"] != "Never" or not image.exists():
            self.deleted.wait()
            api("pods/" + self.name, "DELETE", {"gracePeriodSeconds": 0})

    def mount(self, container):
        """Provides /proc, and the volumes with the owner and modes that fsGroup gives. Returns the mount points."""
        group, points = self.spec["securityContext"]["fsGroup"], [self.root / "proc"]
        subprocess.run(["mount", "--mkdir", "-t", "proc", "proc", points[0]], check=True)
        for mount in container.get("volumeMounts", []):
            volume = next(v for v in self.spec["volumes"] if v["name"] == mount["name"])
            target = self.root / mount["mountPath"].lstrip("/")
            target.mkdir(parents=True, exist_ok=True)
            if "persistentVolumeClaim" in volume:
                claim = api("persistentvolumeclaims/" + volume["persistentVolumeClaim"]["claimName"])
                disk = WORK / "disks" / claim["metadata"]["uid"]
                disk.mkdir(parents=True, exist_ok=True)
                os.chown(disk, 0, group)
                disk.chmod(0o2775)
                subprocess.run(["mount", "--bind", disk, target], check=True)
                points.append(target)
                continue
            (target / "..data").mkdir()
            for name, data in files(volume).items():
                file = target / name
                file.symlink_to("..data/" + name)
                file.write_bytes(data)
                os.chown(file, 0, group)
                file.chmod((volume.get("secret") or volume["projected"])["defaultMode"])
        return points

    def variable(self, entry):
        if "value" in entry:
            return entry["value"]
        if ref := entry["valueFrom"].get("secretKeyRef"):
            return secret(ref["name"])[ref["key"]].decode()
        return {"metadata.name": self.name}[entry["valueFrom"]["fieldRef"]["fieldPath"]]

    def launch(self, container):
        env = {entry["name"]: self.variable(entry) for entry in container["env"]}
        args = [re.sub(r"\$\((\w+)\)", lambda m: env.get(m[1], m[0]), arg) for arg in container["args"]]
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        enter = ["nsenter", f"--net=/run/netns/host{self.host}", "chroot", "--userspec", user, self.root]
        with open(WORK / f"{self.name}.log", "ab") as log:
            return subprocess.Popen(
                enter + ["/usr/bin/sekali"] + args, env=env | {"PATH": os.environ["PATH"]}, stdout=log, stderr=log
            )

    def serve(self, container):
        process = None
        while not self.deleted.wait(TICK):
            if (WORK / "down" / self.name).exists():
                if process:
                    process.kill()
            elif not process or process.poll() is not None:
                process = self.launch(container)
            started, ready = self.probe(container, "startupProbe"), self.probe(container, "readinessProbe")
            state = {"name": container["name"], "image": container["image"], "started": started, "ready": ready}
            self.report({"phase": "Running", "podIP": self.address, "containerStatuses": [state]}, ready)
        if process:
            process.terminate()
            process.wait(self.spec["terminationGracePeriodSeconds"])

    def probe(self, container, kind):
        get = container[kind]["httpGet"]
        port = next(p["containerPort"] for p in container["ports"] if p["name"] == get["port"])
        try:
            with urllib.request.urlopen(f"http://{self.address}:{port}{get['path']}", timeout=10):
                return True
        except OSError:
            return False

    def report(self, status, ready=False):
        if status != self.reported:
            self.reported = status
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]
            api(f"pods/{self.name}/status", "PATCH", {"status": status | {"conditions": conditions}})


def give_up(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main():
    threading.excepthook = give_up
    pods = {}
    while True:
        for pod in api("pods")["items"]:
            uid = pod["metadata"]["uid"]
            if uid not in pods:
                pods[uid] = Pod(pod)
                pods[uid].start()
            if "deletionTimestamp" in pod["metadata"]:
                pods[uid].deleted.set()
        time.sleep(TICK)


if __name__ == "__main__":
    main()
