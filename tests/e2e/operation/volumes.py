"""Writes files as the kubelet writes the volume of a ConfigMap or a Secret."""
import os
import pathlib
import shutil
import tempfile


def publish(folder, files):
    """Makes `folder` have exactly these files, given as {relative path: text}. They are in a new hidden folder, to which the
    link ..data is swapped. The visible names are links through ..data, and are adjusted after the swap."""
    folder = pathlib.Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    data = folder / '..data'
    former = data.resolve() if data.exists() else None
    version = pathlib.Path(tempfile.mkdtemp(prefix='..', dir=folder))
    version.chmod(0o755)
    for name, text in files.items():
        (version / name).parent.mkdir(parents=True, exist_ok=True)
        (version / name).write_text(text)
    (folder / '..data_tmp').symlink_to(version.name)
    os.rename(folder / '..data_tmp', data)
    for entry in version.iterdir():
        if not (folder / entry.name).is_symlink():
            (folder / entry.name).symlink_to(f'..data/{entry.name}')
    for entry in folder.iterdir():
        if not entry.exists():
            entry.unlink()
    if former:
        shutil.rmtree(former)
