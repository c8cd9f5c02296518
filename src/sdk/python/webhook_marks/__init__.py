"""Applies each webhook that hookonce forwards exactly once.

Add "webhook_marks" to INSTALLED_APPS and run "manage.py migrate". Then call once() in your view, or surround the view
with decorators.apply_once or middleware.ApplyOnceMiddleware.

The request's Hookonce-Key is inserted as a "mark" in the same transaction as the view's changes. A retry finds
the mark and skips the work. The Hookonce-Applied response header tells hookonce that the mark is committed.
"""
from hookonce.forward import Rejected
from hookonce.guard import NotApplied

from .atomic import once

__all__ = ["NotApplied", "Rejected", "once"]
