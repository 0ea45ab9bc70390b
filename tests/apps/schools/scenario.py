"""Each of three schools has two teachers, the users 1 and 2 of its schema, and two pupils."""

from datetime import date

from django.contrib.auth.models import User
from django.core.management import call_command
from django.db import connection
from django.db.migrations.executor import MigrationExecutor
from django.test import Client
from django_tenants.utils import tenant_context

from django_common import accepted_passwords, load_rows, plant_session
from planting import OLD_PASSWORD, Person, plant

from .customers.models import Domain, School
from .pupils.models import Pupil


def create():
    call_command("migrate_schemas", shared=True, verbosity=0)
    for tenant, schema in enumerate(["birchwood", "fernhollow", "oakmere"], 1):
        email = plant(f"bursar{tenant}@courrier.test", "personal", tenant)
        school = School(schema_name=plant(schema, "content", tenant), name=f"{schema.title()} School", billing_email=email)
        school.save(verbosity=0)
        domain = Domain.objects.create(tenant=school, domain=f"{schema}.schools.test")
        with tenant_context(school):
            for number in [4 * tenant - 3, 4 * tenant - 1]:
                create_class(Person(number, tenant), Person(number + 1, tenant), domain)


def create_class(teacher, pupil, domain):
    user = User.objects.create_superuser(
        teacher.username(), teacher.email(), OLD_PASSWORD, first_name=teacher.first_name(), last_name=teacher.last_name()
    )
    teacher.secret(user.password)
    born = date(2015, pupil.number, 9)
    Pupil.objects.create(first_name=pupil.first_name(), last_name=pupil.last_name(), born=born, parent_phone=pupil.phone(), teacher=user)
    client = Client(headers={"host": domain.domain})
    assert client.post("/admin/login/", {"username": user.username, "password": OLD_PASSWORD}).status_code == 302
    plant_session(client, teacher.tenant)


def use(user_id):
    """Uses every school. Returns the passwords that any of them accepts, and the highest new key."""
    assert_migrated()
    rows, passwords, pages, inserted = {}, set(), {}, []
    for school in School.objects.all():
        headers = {"host": school.get_primary_domain().domain}
        with tenant_context(school):
            assert_migrated()
            rows |= {f"{school.schema_name}.{table}": count for table, count in load_rows().items()}
            user = User.objects.get(pk=user_id)
            passwords.update(log_in(user, headers))
            client = Client(headers=headers)
            client.force_login(user)
            for path in ["/admin/", "/admin/auth/user/", "/admin/pupils/pupil/", "/admin/pupils/pupil/1/change/"]:
                pages[school.schema_name + path] = client.get(path).status_code
            inserted.append(Pupil.objects.create(born=date(2016, 1, 1), teacher=user).pk)
    return {"rows": rows, "passwords": sorted(passwords), "pages": pages, "inserted": max(inserted)}


def log_in(user, headers):
    return accepted_passwords(
        lambda password: Client(headers=headers).post("/admin/login/", {"username": user.username, "password": password})
    )


def assert_migrated():
    executor = MigrationExecutor(connection)
    assert not executor.migration_plan(executor.loader.graph.leaf_nodes()), f"{connection.schema_name} lacks migrations"
