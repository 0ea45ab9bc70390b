"""A Flask application with SQLAlchemy and Alembic, whose tenants share their tables."""
