"""Applies each webhook that hookonce forwards exactly once; see decorators.py."""
