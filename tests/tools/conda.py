"""Installs packages of conda-forge into a folder. `tests/tools/run` calls it.

usage: conda.py FOLDER NAME=VERSION…

Mirrors, proxies and certificates come from the settings of pixi, conda and mamba, and from `SSL_CERT_FILE`.
"""

import asyncio
import os
import sys
from pathlib import Path
from typing import Any

import yaml
from rattler import Client, Config, Gateway, VirtualPackage, install, solve

CHANNEL = "conda-forge"
# A later file overrides an earlier one.
CONDA_FILES = ["/etc/conda/.condarc", "~/.config/conda/.condarc", "~/.conda/.condarc", "~/.condarc", "~/.mambarc", "$CONDARC", "$MAMBARC"]


def main(folder: str, *packages: str) -> None:
    settings = conda_settings()
    certificates = os.path.expanduser(str(settings.get("ssl_verify", "")))
    if os.path.isfile(certificates):
        os.environ["SSL_CERT_FILE"] = certificates
    for scheme, proxy in (settings.get("proxy_servers") or {}).items():
        os.environ.setdefault(f"{scheme}_proxy", proxy)
    # The loop stays open, because the threads of the library may still call it.
    asyncio.new_event_loop().run_until_complete(create(list(packages), folder, channel(settings)))


def conda_settings() -> dict[str, Any]:
    settings: dict[str, Any] = {}
    for name in CONDA_FILES:
        file = Path(os.path.expandvars(name)).expanduser()
        if file.is_file():
            settings |= yaml.safe_load(file.read_text()) or {}
    for key in ("channel_alias", "ssl_verify"):
        if value := os.environ.get(f"MAMBA_{key.upper()}") or os.environ.get(f"CONDA_{key.upper()}"):
            settings[key] = value
    return settings


def channel(settings: dict[str, Any]) -> str:
    """Returns the URL of the user's mirror of the channel, or else its name."""
    if mirrors := (settings.get("mirrored_channels") or {}).get(CHANNEL):
        return str(mirrors[0])
    server = (settings.get("custom_channels") or {}).get(CHANNEL) or settings.get("channel_alias")
    return f"{server.rstrip('/')}/{CHANNEL}" if server else CHANNEL


async def create(packages: list[str], folder: str, source: str) -> None:
    config = Config.load_from_default_locations("pixi")
    client = Client.from_config(config)
    gateway = Gateway.from_config(config, client=client)
    records = await solve([source], packages, gateway=gateway, virtual_packages=VirtualPackage.detect())
    await install(records, folder, client=client, show_progress=False)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
    # The threads of the library outlive the installation, and can crash Python while it shuts down.
    os._exit(0)
