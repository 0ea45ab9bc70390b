"""Users 1 to 3 belong to organisation 1, and 4 to 6 to organisation 2. User 2 owns the form that persons 7 to 9 fill in."""

from allauth.account.models import EmailAddress
from allauth.socialaccount.models import SocialAccount, SocialApp, SocialToken
from django.contrib.admin.models import CHANGE, LogEntry
from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import Client
from organizations.models import Organization
from rest_framework.authtoken.models import Token
from wagtail.contrib.redirects.models import Redirect
from wagtail.models import Comment, Page, PageViewRestriction, Site

from django_common import accepted_passwords, load_rows, plant_session
from planting import OLD_PASSWORD, Person, plant, token

from .models import ArticlePage, ContactField, ContactPage, Note, Profile, Project


def create():
    call_command("migrate", verbosity=0)
    provider = SocialApp.objects.create(provider="github", name="GitHub", client_id="newsroom", secret=token())
    home = Site.objects.get().root_page
    for tenant, name in [(1, "Larkspur Press"), (2, "Moorhen Review")]:
        organization = Organization.objects.create(name=plant(name, "content", tenant))
        for number in range(3 * tenant - 2, 3 * tenant + 1):
            person = Person(number, tenant)
            user = create_user(person, provider)
            organization.add_user(user)
            project = Project.objects.create(
                organization=organization, created_by=user, title=plant(f"Dossier {number}A", "content", tenant)
            )
            Note.objects.create(about=project, text=plant(f"Deadline of dossier {number}B", "content", tenant))
            publish_article(home, user, person)
    publish_form(home, User.objects.get(pk=2))
    # These names are also in slugs and paths, and have the same length.
    for person in map(Person, [7, 8]):
        home.add_child(instance=ArticlePage(title=person.name(), body=[])).save_revision().publish()
    PageViewRestriction.objects.create(page=ArticlePage.objects.get(pk=8), restriction_type="password", password=token())
    Redirect.add_redirect("/old-news", ArticlePage.objects.first())


def create_user(person, provider):
    user = User.objects.create_superuser(
        person.username(), person.email(), OLD_PASSWORD, first_name=person.first_name(), last_name=person.last_name()
    )
    person.secret(user.password)
    Profile.objects.create(user=user, phone=person.phone(), last_ip=person.ip())
    EmailAddress.objects.create(user=user, email=user.email, verified=True, primary=True)
    Token.objects.create(user=user, key=person.token())
    profile = {"login": user.username, "name": person.name(), "email": user.email, "site_admin": False}
    # A user can join several organisations, so none of them owns this account.
    uid = Person(person.number).personal(f"5830417{person.number}")
    account = SocialAccount.objects.create(user=user, provider="github", uid=uid, extra_data=profile)
    SocialToken.objects.create(app=provider, account=account, token=person.token(), token_secret=person.token())
    LogEntry.objects.log_actions(user.pk, [user], CHANGE, [{"changed": {"fields": ["Email address"]}}])
    client = Client()
    assert client.post("/accounts/login/", {"login": user.email, "password": OLD_PASSWORD}).status_code == 302
    plant_session(client, person.tenant)
    return user


def publish_article(home, user, person):
    page = home.add_child(instance=ArticlePage(title=f"Harvest report {person.number}", owner=user, body=[("heading", "Draft")]))
    page.save_revision(user=user, log_action=True)
    page.body = [("heading", "A good year"), ("paragraph", "<p>The <b>harvest</b> was early.</p>")]
    page.save_revision(user=user, log_action=True).publish(user=user)
    Comment.objects.create(page=page, user=user, contentpath="title", text=f"Call me on {person.phone()}. {person.first_name()}")


def publish_form(home, owner):
    fields = [("Name", "singleline"), ("Email", "email"), ("Message", "multiline")]
    page = ContactPage(title="Contact", owner=owner, to_address=plant("desk@newsroom.test", "personal"))
    page.form_fields = [ContactField(label=label, field_type=kind) for label, kind in fields]
    home.add_child(instance=page).save_revision(user=owner, log_action=True).publish(user=owner)
    for visitor in map(Person, [7, 8, 9]):
        answers = {"name": visitor.name(), "email": visitor.email(), "message": f"I live at {visitor.street()}."}
        assert b"Thank you" in Client().post(page.url, answers).content


def use(user_id):
    call_command("migrate", check_unapplied=True, verbosity=0)
    rows = load_rows()
    assert not any(Page.find_problems()), "the tree of pages is damaged"
    assert all(note.about for note in Note.objects.all()), "a note has lost its object"
    user = User.objects.get(pk=user_id)
    passwords = accepted_passwords(lambda password: Client().post("/accounts/login/", {"login": user.email, "password": password}))
    client = Client()
    client.force_login(user)
    pages = {path: client.get(path).status_code for path in paths(user)}
    organization = Organization.objects.get(users=user)
    inserted = Project.objects.create(organization=organization, created_by=user, title="New")
    return {"rows": rows, "passwords": passwords, "pages": pages, "inserted": inserted.pk}


def paths(user):
    yield from ["/projects/", "/accounts/email/", f"/organizations/{Organization.objects.get(users=user).pk}/people/"]
    yield from ["/django-admin/", "/django-admin/auth/user/", f"/django-admin/auth/user/{user.pk}/change/"]
    # The site belongs to no organisation, so the export of one has no pages.
    if not Site.objects.exists():
        return
    yield from ["/admin/", "/admin/users/", "/admin/reports/site-history/", "/admin/redirects/", "/admin/pages/search/?q=harvest"]
    yield from (page.url for page in Page.objects.live().filter(depth__gt=1))
    for page in [ArticlePage.objects.first(), ContactPage.objects.get()]:
        yield from [f"/admin/pages/{page.pk}/edit/", f"/admin/pages/{page.pk}/history/"]
        yield f"/admin/pages/{page.pk}/revisions/{page.latest_revision_id}/view/"
    yield f"/admin/forms/submissions/{ContactPage.objects.get().pk}/"
