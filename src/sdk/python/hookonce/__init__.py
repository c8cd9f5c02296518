"""Applies each webhook that hookonce forwards exactly once.

Import once() from the module for your database library: hookonce.sqlalchemy, hookonce.psycopg or hookonce.psycopg2.
For Django, use the app webhook_marks.
"""
from .forward import VERSION, Rejected
from .guard import NotApplied

__all__ = ["NotApplied", "Rejected"]
__version__ = VERSION
