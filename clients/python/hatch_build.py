"""Generates the packages naru.v1 and naru.admin.v1 from proto/ during each build."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class GenerateStubs(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        root = Path(self.root)
        if (root / "PKG-INFO").exists():
            return  # A source distribution contains the stubs.
        proto, source = root.parents[1] / "proto", root / "src"
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"-I{proto}"]
        outputs = [
            f"--{kind}_out={source}" for kind in ("python", "pyi", "grpc_python", "mypy_grpc")
        ]
        for package in ("naru/v1", "naru/admin/v1"):
            shutil.rmtree(source / package, ignore_errors=True)
            subprocess.run([*protoc, *outputs, *(proto / package).glob("*.proto")], check=True)
